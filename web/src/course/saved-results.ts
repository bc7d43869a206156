/** Keeps the results of the lessons on the dashboard's server, because the browser's storage belongs to one port. */
import { batch, effect, signal } from "@preact/signals";
import { call, type Problem, problemOf } from "../api/http";
import { recoveries } from "../api/use-call";
import { isListOf, isRecord } from "../lib/validation";
import { completed, isStep, recordSolved, solved } from "./progress";

interface Result {
  steps?: number[];
  isCompleted: boolean;
}

export const savingProblem = signal<Problem | null>(null);
/** The JSON of each result, as the server is known to have it. */
const saved = new Map<string, string>();
let hasLoaded = false;
let queue = Promise.resolve();

function ownResults(): [lesson: string, result: Result][] {
  const steps = new Map(solved.value.map((each) => [each.lesson, each.steps]));
  const names = new Set([...steps.keys(), ...completed.value]);
  return [...names].map((name) => [name, { steps: steps.get(name), isCompleted: completed.value.includes(name) }]);
}

/** Of two results for one lesson, the one with more steps counts. */
function adopt(results: Record<string, unknown>): void {
  const own = new Map(ownResults());
  for (const [name, result] of Object.entries(results)) {
    if (!isRecord(result)) continue;
    const { steps, isCompleted } = result;
    if (isListOf(steps, isStep) && steps.length >= (own.get(name)?.steps?.length ?? 0))
      recordSolved(name, steps as number[]);
    if (isCompleted) completed.value = [...new Set([...completed.value, name])];
    saved.set(name, JSON.stringify(result));
  }
}

async function save(): Promise<void> {
  if (!hasLoaded) {
    const results = await call("saveProgress", { changed: {} });
    batch(() => adopt(results));
    hasLoaded = true;
  }
  const changed = ownResults().filter(([name, result]) => saved.get(name) !== JSON.stringify(result));
  if (changed.length > 0) await call("saveProgress", { changed: Object.fromEntries(changed) });
  for (const [name, result] of changed) saved.set(name, JSON.stringify(result));
  savingProblem.value = null;
}

/** Saves after each change, and after each outage. */
export function keepResults(): void {
  effect(() => {
    void [solved.value, completed.value, recoveries.value];
    queue = queue.then(save).catch((error) => {
      savingProblem.value = problemOf(error);
    });
  });
}
