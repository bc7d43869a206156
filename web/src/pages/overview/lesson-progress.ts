/** The steps that the learner has run. They outlive navigation and a reload of the tab. */
import type { Command } from "../../api/http";
import type { Scene } from "./lesson-plans";

export interface StepRun {
  command: Command;
  before: Scene;
  /** Stays true when later steps change the cluster again. */
  isDone: boolean;
}

const keyOf = (lesson: string) => `lesson/${lesson}`;

function runsOf(lesson: string): Record<number, StepRun> {
  return JSON.parse(sessionStorage.getItem(keyOf(lesson)) ?? "{}");
}

export function savedRun(lesson: string, step: number): StepRun | null {
  return runsOf(lesson)[step] ?? null;
}

export function saveRun(lesson: string, step: number, run: StepRun): void {
  sessionStorage.setItem(keyOf(lesson), JSON.stringify({ ...runsOf(lesson), [step]: run }));
}

export function restartLesson(lesson: string): void {
  sessionStorage.removeItem(keyOf(lesson));
}
