/** Downloads the engines of `node` and `postgres` when a pod first needs one, and starts a worker for each process. */

import { signal } from "@preact/signals";
import type { Assets } from "../engines/serve";
import { download, filesOf } from "../lib/archives";
import { t } from "../lib/text";
import { newWorker } from "../lib/workers";
import type { EngineName, Manifest } from "./messages";

/** The share of each running download that is done. */
export const downloads = signal<Partial<Record<EngineName, number>>>({});

export class Engines {
  private readonly loading = new Map<EngineName, Promise<void>>();
  private readonly assets = new Map<EngineName, Assets>();
  private readonly workers = new Map<number, Worker>();

  constructor(
    private readonly manifest: Manifest,
    private readonly reply: (id: number, text: string) => void,
  ) {}

  /** See `kajitori/learn/containers/engines.py`. */
  send(id: number, name: EngineName, text: string): void {
    if (text === "load") {
      if (!this.loading.has(name)) this.loading.set(name, this.load(name));
      this.loading.get(name)?.then(
        () => this.reply(id, "{}"),
        (error) =>
          this.fail(
            id,
            t(
              `its engine did not load (${error.message}): check the network, or reload the page`,
              `エンジンを読み込めませんでした（${error.message}）。ネットワークを確認するか、ページを再読み込みしてください`,
            ),
          ),
      );
    } else if (text) {
      (this.workers.get(id) ?? this.start(id, name)).postMessage(text);
    } else {
      this.workers.get(id)?.terminate();
      this.workers.delete(id);
    }
  }

  stopAll(): void {
    for (const each of this.workers.values()) each.terminate();
  }

  private fail(id: number, failed: string): void {
    this.reply(id, JSON.stringify({ failed }));
  }

  private async load(name: EngineName): Promise<void> {
    const advance = (count: number) => {
      downloads.value = {
        ...downloads.value,
        [name]: (downloads.value[name] ?? 0) + count / this.manifest.engineBytes[name],
      };
    };
    try {
      advance(0);
      const assets: Assets = new Map();
      for (const [path, content] of filesOf(await download(`${this.manifest.engines}/${name}.bin`, advance))) {
        assets.set(path, path.endsWith(".wasm") ? await WebAssembly.compile(content) : content.slice());
      }
      this.assets.set(name, assets);
    } catch (error) {
      this.loading.delete(name);
      throw error;
    } finally {
      const { [name]: _, ...others } = downloads.value;
      downloads.value = others;
    }
  }

  private start(id: number, name: EngineName): Worker {
    const worker = newWorker(`${this.manifest.engines}/${name}.js`);
    worker.onmessage = ({ data }) => this.reply(id, data);
    worker.onerror = (event) =>
      this.fail(
        id,
        event.message ??
          t(
            "its worker did not load: check the network",
            "ワーカーを読み込めませんでした。ネットワークを確認してください",
          ),
      );
    worker.postMessage(this.assets.get(name));
    this.workers.set(id, worker);
    return worker;
  }
}
