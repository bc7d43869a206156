/** Where the learner is. It survives navigation and a reload. */
import { IS_PLAYGROUND } from "../lib/site";
import { stored } from "../lib/storage";

export interface Progress {
  /** It counts only while the cluster has this run of a lesson. */
  run: string;
  step: number;
  /** What earlier steps have remembered. */
  memory: { value?: unknown };
  /** The memory for the next step, once this one is done. Later changes of the cluster do not undo that. */
  next?: { value?: unknown };
}

const isText = (value: unknown) => typeof value === "string";
function isProgress(value: unknown): boolean {
  const { run, step, memory } = (value ?? {}) as Partial<Progress>;
  return isText(run) && Number.isInteger(step) && memory instanceof Object;
}

export const isOpen = stored("course", IS_PLAYGROUND, (value) => typeof value === "boolean");
/** The name of the lesson in the panel; empty for the list. */
export const shown = stored("lesson", "", isText);
export const progress = stored<Progress>("progress", { run: "", step: 0, memory: {} }, isProgress);
export const completed = stored<string[]>("completed", [], (value) => Array.isArray(value) && value.every(isText));
