import { useState } from "preact/hooks";
import { type Problem, problemOf } from "./http";

/** A change that a button starts. `run` does nothing while an earlier one is under way. */
export function useAction(): { run(action: () => Promise<unknown>): void; isBusy: boolean; problem: Problem | null } {
  const [state, setState] = useState<{ isBusy: boolean; problem: Problem | null }>({ isBusy: false, problem: null });
  function run(action: () => Promise<unknown>): void {
    if (state.isBusy) return;
    setState({ isBusy: true, problem: null });
    action().then(
      () => setState({ isBusy: false, problem: null }),
      (error) => setState({ isBusy: false, problem: problemOf(error) }),
    );
  }
  return { run, ...state };
}
