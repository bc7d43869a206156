/** Where the learner is. It survives navigation and a reload. */

import { effect } from "@preact/signals";
import type { LessonText } from "../api/course-types";
import { isExamRunning } from "../lib/exam";
import { IS_PLAYGROUND } from "../lib/site";
import { stored } from "../lib/storage";
import { now } from "../lib/text";
import { isListOf, isRecord, isText } from "../lib/validation";

/** The same bound is in `kajitori/learn/course/lesson.py`. */
export const STEPS_MAX = 30;

/** The run of a timed lesson. */
export interface Attempt {
  lesson: string;
  steps: number;
  /** In milliseconds since 1970, so the time also passes while the page is closed. */
  endsAt: number;
  /** Whether each check of each step was met at the end. Missing until then. */
  met?: boolean[][];
  /** Until then, the result that would count if the attempt ended now. The learner does not see it. */
  provisional?: boolean[][];
}

export interface Progress {
  /** It counts only while the cluster has this run of a lesson. */
  run: string;
  step: number;
  /** What earlier steps have remembered. */
  memory: { value?: unknown };
  /** The memory for the next step, once this one is done. Later changes of the cluster do not undo that. */
  next?: { value?: unknown };
  /** The folder with the lesson's files, which terminals enter. Without one, they are in the home directory. */
  folder?: string;
  attempt?: Attempt;
  /** What the checks have seen during the step, so that a reload forgets no failed request. Only they read it. */
  record?: object;
  /** For each finished step, a sentence with what its checks saw. */
  observed?: Record<number, LessonText>;
}

export const isLessonName = (value: unknown): value is string => isText(value) && /^[a-z0-9-]{1,60}$/.test(value);
/** A place in a lesson, or its number of steps. */
export const isStep = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) <= STEPS_MAX;

function isAttempt(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const hasValidResult = [value.met, value.provisional].every((each = []) => isListOf(each, Array.isArray));
  return isLessonName(value.lesson) && isStep(value.steps) && Number.isFinite(value.endsAt) && hasValidResult;
}

function isProgress(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const { run, step, memory, next = {}, folder = "none", attempt, record = {}, observed = {} } = value;
  const isSentence = (each: unknown) => isRecord(each) && Object.values(each).every(isText);
  const hasMemory =
    [memory, next, record].every(isRecord) && isRecord(observed) && Object.values(observed).every(isSentence);
  return (
    isText(run) && isStep(step) && hasMemory && isLessonName(folder) && (attempt === undefined || isAttempt(attempt))
  );
}

export const isOpen = stored("course", IS_PLAYGROUND, (value) => typeof value === "boolean");
/** The name of the lesson in the panel; empty for the list. */
export const shown = stored("lesson", "", isText);
export const progress = stored<Progress>("progress", { run: "", step: 0, memory: {} }, isProgress);
export const completed = stored<string[]>("completed", [], (value) => isListOf(value, isText));
/** The places of the finished steps of each lesson that was begun. A timed lesson has those of its last attempt. */
export const solved = stored<{ lesson: string; steps: number[] }[]>("solved", [], (value) =>
  isListOf(value, (each) => isRecord(each) && isText(each.lesson) && isListOf(each.steps, isStep)),
);
/** The learner's scoring function, after the text from which it began. */
export const scoringDraft = stored("scoring", ["", ""], (value) => isListOf(value, isText));

effect(() => {
  const { attempt } = progress.value;
  isExamRunning.value = attempt !== undefined && !attempt.met && now.value < attempt.endsAt;
});

export const firstSteps = (count: number) => Array.from({ length: count }, (_, place) => place);

export const passedSteps = (met: boolean[][]) => firstSteps(met.length).filter((place) => met[place]?.every(Boolean));

/** Saved progress may record only whole lessons. */
export function solvedSteps({ name, stepCount }: { name: string; stepCount: number }): number[] {
  const steps = solved.value.find((each) => each.lesson === name)?.steps;
  return steps?.filter((place) => place < stepCount) ?? (completed.value.includes(name) ? firstSteps(stepCount) : []);
}

/** Whether it has its tick: all steps are done, or the learner has ended an attempt or read it. */
export const isCompleted = (lesson: { name: string; stepCount: number }) =>
  completed.value.includes(lesson.name) || solvedSteps(lesson).length === lesson.stepCount;

export function recordSolved(lesson: string, steps: number[]): void {
  solved.value = [...solved.value.filter((each) => each.lesson !== lesson), { lesson, steps }];
}

/** The solved tasks of the lesson's unfinished attempt. Null without one, or if the attempt before it has more. */
export function provisionalSteps(lesson: { name: string; stepCount: number }): number[] | null {
  const { attempt } = progress.value;
  if (attempt?.lesson !== lesson.name || attempt.met) return null;
  const steps = passedSteps(attempt.provisional ?? []).filter((place) => place < lesson.stepCount);
  return steps.length < solvedSteps(lesson).length ? null : steps;
}

/** Ends the run, so that terminals return to the home directory. An unfinished attempt keeps its points. */
export function leaveLesson(): void {
  const { attempt } = progress.value;
  const steps = attempt && provisionalSteps({ name: attempt.lesson, stepCount: attempt.steps });
  if (attempt && steps?.length) recordSolved(attempt.lesson, steps);
  progress.value = { run: "", step: 0, memory: {} };
}
