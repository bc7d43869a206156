/** The kubectl commands that the user has confirmed. Each runs to its end, also after its dialog has closed. */
import { type Signal, signal } from "@preact/signals";
import { guardUnload } from "../lib/unsaved";
import { type Command, call, describeError, runKubectl } from "./http";

const LINES_MAX = 200;

export interface Action {
  command: Command;
  state: Signal<"running" | "succeeded" | "failed">;
  lines: Signal<string[]>;
  /** The journal's newest revision before the command began; 0 if it is unknown. */
  revision: number;
  abort: AbortController;
  ended: Promise<void>;
}

/** Each takes one of the six connections that a browser opens to the dashboard, as forwarded ports do. */
export const RUNNING_MAX = 2;
export const running = signal(0);
guardUnload(() => running.value > 0);

/** `namespace` is where the journal is read. */
export function startAction(command: Command, namespace?: string): Action {
  const action: Action = {
    command,
    state: signal("running"),
    lines: signal([]),
    revision: 0,
    abort: new AbortController(),
    ended: Promise.resolve(),
  };
  action.ended = run(action, namespace);
  return action;
}

async function run(action: Action, namespace?: string): Promise<void> {
  const { command, state, lines, abort } = action;
  const print = (line: string) => {
    lines.value = [...lines.value, line].slice(-LINES_MAX);
  };
  running.value++;
  if (namespace !== undefined) {
    const newest = await call("changes", { namespace, limit: 1, detail: "none" }).catch(() => null);
    action.revision = newest?.revision ?? 0;
  }
  const succeeded = await runKubectl(command, print, abort.signal).catch((error) =>
    print(abort.signal.aborted ? "^C" : describeError(error)),
  );
  running.value--;
  state.value = succeeded ? "succeeded" : "failed";
}
