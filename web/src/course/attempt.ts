/** Ends and scores the attempt at a timed lesson. */
import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { call, type Problem, problemOf } from "../api/http";
import { Rejected } from "../api/transport";
import { language } from "../lib/preferences";
import { now, t } from "../lib/text";
import { completed, firstSteps, progress, recordSolved } from "./progress";
import { loadSiteLessons } from "./site-lessons";

/** Why the last scoring failed. */
export const scoringProblem = signal<Problem | null>(null);

export const passedSteps = (met: boolean[][]) => firstSteps(met.length).filter((place) => met[place]?.every(Boolean));

/** Checks every step against the cluster as it is now. */
async function score(): Promise<void> {
  const { run, attempt } = progress.value;
  if (!attempt) return;
  await loadSiteLessons();
  const { lesson, steps } = attempt;
  const check = (step: number) => call("checkStep", { lesson, step, memory: {}, inputs: [], language: language.value });
  const results = await Promise.all(firstSteps(steps).map(check));
  if (progress.value.run !== run) return;
  if (results.some((each) => each.run !== run)) {
    const message = t(
      "The lesson's namespace was deleted: start again.",
      "レッスンのNamespaceが削除されています。やり直してください。",
    );
    throw new Rejected({ code: 404, reason: "NotFound", message });
  }
  const met = results.map((each) => each.met);
  progress.value = { ...progress.value, attempt: { ...attempt, met } };
  recordSolved(lesson, passedSteps(met));
  completed.value = [...new Set([...completed.value, lesson])];
}

export function scoreAttempt(): void {
  scoringProblem.value = null;
  score().catch((error) => {
    scoringProblem.value = problemOf(error);
  });
}

/** Scores the attempt when its time is up, also while the lesson panel is closed. */
export function Deadline() {
  const { attempt } = progress.value;
  const isDue = attempt !== undefined && !attempt.met && now.value >= attempt.endsAt;
  useEffect(() => {
    if (isDue) scoreAttempt();
  }, [isDue]);
  return null;
}
