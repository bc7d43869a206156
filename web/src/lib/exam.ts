import { signal } from "@preact/signals";

/** While this holds, the page names no cause of a fault, unless the learner asks. `course/progress.ts` sets it. */
export const isExamRunning = signal(false);
