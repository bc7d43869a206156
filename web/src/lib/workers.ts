/** Starts the scripts of the build that run in Web Workers. */

import { download } from "./archives";
import { IS_PLAYGROUND } from "./site";
import { t } from "./text";

declare const trustedTypes:
  | { createPolicy(name: string, rules: object): { createScriptURL(url: string): string } }
  | undefined;

/** The page's Content-Security-Policy allows this one policy, and only this module has it. */
const policy =
  typeof trustedTypes === "undefined"
    ? undefined
    : trustedTypes.createPolicy("worker", { createScriptURL: (own: string) => own });

const workerAt = (url: string) => new Worker(policy?.createScriptURL(url) ?? url, { type: "module" });

/** A worker from a blob inherits the page's Content-Security-Policy; one from a file would need the server's headers. */
const workerWith = (source: BlobPart) => workerAt(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));

export function newWorker(
  name: "worker.js" | "shell.js" | "download.js" | `${string}/${"node" | "postgres"}.js`,
): Worker {
  const url = new URL(name, import.meta.url).href;
  return IS_PLAYGROUND && name !== "download.js" ? workerWith(`import ${JSON.stringify(url)};`) : workerAt(url);
}

/** Starts `../frame/allowlist.ts` for one address. Fails without service workers, as over plain HTTP. */
export async function installAllowlist(scope: string): Promise<void> {
  const url = new URL("allowlist.js", import.meta.url).href;
  const registration = await navigator.serviceWorker.register(policy?.createScriptURL(url) ?? url, { scope });
  const worker = registration.active ?? registration.waiting ?? registration.installing;
  while (worker && !["activated", "redundant"].includes(worker.state))
    await new Promise((resolve) => worker.addEventListener("statechange", resolve, { once: true }));
}

/** The playground's copy is compressed, because its server may compress nothing. */
async function loadShell(): Promise<Worker> {
  if (!IS_PLAYGROUND) return newWorker("shell.js");
  return workerWith(await download(new URL("shell.bin", import.meta.url).href, () => {}));
}

/** just-bash, for `WorkerEngine` of `kajitori/learn/shell/engine.py`. It starts when it is first needed. */
export class Interpreter {
  private worker: Promise<Worker | undefined> | undefined;
  private readonly awaited = new Set<number>();

  constructor(private readonly reply: (text: string) => void) {}

  start(): void {
    this.worker ??= loadShell().then(
      (worker) => this.listenTo(worker),
      () => this.fail(),
    );
  }

  private listenTo(worker: Worker): Worker {
    worker.onmessage = ({ data }) => {
      this.awaited.delete(data.id);
      this.reply(JSON.stringify(data));
    };
    worker.onerror = () => {
      worker.terminate();
      this.fail();
    };
    return worker;
  }

  private fail(): undefined {
    this.worker = undefined;
    const reason = t(
      "the interpreter did not load: check the network, and try again",
      "シェルを読み込めませんでした。ネットワークを確認して、もう一度試してください",
    );
    // A stream has one character for each byte.
    const args = [126, "", String.fromCharCode(...new TextEncoder().encode(`sh: ${reason}\n`))];
    for (const id of this.awaited) this.reply(JSON.stringify({ id, call: "exit", args }));
    this.awaited.clear();
  }

  send(text: string): void {
    const message = JSON.parse(text);
    if (message.drop) this.awaited.delete(message.id);
    else this.awaited.add(message.id);
    this.start();
    void this.worker?.then((worker) => worker?.postMessage(message));
  }
}
