/** The worker that interprets shell scripts with just-bash. It reaches nothing but the sender of its messages. */

import { Bash, type ExecResult } from "just-bash/browser";
import { OUT, remoteFiles, toBytes } from "./files";
import { setLanguage } from "./language";
import type { FromShell, Job, SystemCall, ToShell } from "./protocol";
import { Script } from "./script";

/** A program such as awk cannot be paused, so it keeps the other scripts waiting. */
const TOOL_LIMITS = { maxExecutionTimeMs: 10_000, maxOutputSize: 16 << 20, maxStringLength: 16 << 20 };

/** A job that is dropped never continues, and so becomes garbage. */
const waiting = new Map<number, (reply: ToShell) => void>();

function runTool({ tool: [name = "", ...args] = [], state, stdin }: Job, call: SystemCall): Promise<ExecResult> {
  const fs = remoteFiles(call, [name]);
  const bash = new Bash({
    fs,
    cwd: state.cwd,
    env: state.exported,
    executionLimits: TOOL_LIMITS,
    defenseInDepth: false,
  });
  return bash.exec(`/bin/${name} >>${OUT}`, { args, stdin, stdinKind: "bytes" });
}

async function run(id: number, job: Job): Promise<void> {
  setLanguage(job.language);
  let previous: Promise<unknown> = Promise.resolve();
  const send = (message: FromShell) =>
    new Promise((resolve, reject) => {
      if (!waiting.has(id)) return;
      waiting.set(id, ({ result, error, assigned }) => {
        script.assigned.push(...Object.entries(assigned ?? {}));
        if (error) reject(new Error(error));
        else resolve(result);
      });
      postMessage(message);
    });
  const call = <T>(name: string, ...args: unknown[]) => {
    const next = () => send({ id, call: name, args });
    previous = previous.then(next, next);
    return previous as Promise<T>;
  };
  const script = new Script(job, call);
  waiting.set(id, () => {});
  try {
    const { exitCode, stdout, stderr } = await (job.tool ? runTool(job, call) : script.run());
    await call("exit", exitCode, toBytes(stdout), toBytes(stderr));
  } catch (error) {
    await call("exit", 2, "", toBytes(`bash: ${(error as Error).message.replace(/^Parse error/, "syntax error")}\n`));
  }
}

// Containers have the locale C. The library would sort by the browser's language, and has no setting for that.
String.prototype.localeCompare = function (this: string, other: string) {
  return Number(this > other) - Number(this < other);
};

globalThis.onmessage = ({ data }: MessageEvent<ToShell>) => {
  if (data.start) void run(data.id, data.start);
  else if (data.drop) waiting.delete(data.id);
  else waiting.get(data.id)?.(data);
};
