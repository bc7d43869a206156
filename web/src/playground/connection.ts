/** Starts the worker, and carries the page's requests to it. */

import { computed, effect, signal } from "@preact/signals";
import { type LiveHandlers, Rejected, type Transport } from "../api/transport";
import { language } from "../lib/preferences";
import { BASE } from "../lib/site";
import { forgetStored } from "../lib/storage";
import { t } from "../lib/text";
import { Interpreter, newWorker } from "../lib/workers";
import { Database } from "./database";
import { Engines } from "./engines";
import type { FromWorker, Manifest, ToWorker } from "./messages";

const DATABASE = `kajitori:${BASE}`;
const PING_MS = 1000;
const SMALL_DEVICE_GB = 4;
const MISSED_MAX = 5;

/** The sum of the worker's messages about itself. */
export const state = signal<FromWorker>({ stage: "download", share: 0 });
/** Pings since the worker's last message. A time would also run out while the computer sleeps. */
const missed = signal(0);
/** Nothing can interrupt a call of a built-in function, such as `sum(itertools.count())` in a scoring function. */
export const isFrozen = computed(() => missed.value > MISSED_MAX);

const receivers = new Map<number, (message: FromWorker) => void>();
let worker: Worker | undefined;
let engines: Engines | undefined;
let live: LiveHandlers | undefined;
let lastId = 0;

const send = (message: ToWorker) => worker?.postMessage(message);
/** That of all containers. */
const interpreter = new Interpreter((text) => send({ op: "engine", text }));

function receive(message: FromWorker): void {
  missed.value = 0;
  if (message.pong) return;
  if (message.failed || message.displaced) engines?.stopAll();
  if (message.ready && Reflect.get(navigator, "deviceMemory") < SMALL_DEVICE_GB) send({ op: "smallDevice" });
  if (message.id) receivers.get(message.id)?.(message);
  else if (message.engine) interpreter.send(message.engine);
  else if (message.worker) engines?.send(...message.worker);
  else if (message.live) live?.onMessage(message.live);
  else state.value = { ...state.value, ...message };
}

export function startWorker(): void {
  const manifest: Manifest = JSON.parse(document.documentElement.dataset.playground ?? "");
  for (const folder of ["runtime", "static", "engines"] as const)
    manifest[folder] = new URL(manifest[folder], location.href).href;
  engines = new Engines(manifest, (id, text) => send({ op: "worker", id, text }));
  worker = newWorker("worker.js");
  worker.onmessage = ({ data }: MessageEvent<FromWorker[]>) => data.forEach(receive);
  const script = `${manifest.static}/worker.js`;
  worker.onerror = (event) =>
    receive({ failed: event.message ?? t(`${script} did not load`, `${script}を読み込めませんでした`) });
  send({ op: "start", manifest, database: DATABASE, images: new URL("images.yaml", location.href).href });
  effect(() => {
    if (state.value.ready) send({ op: "language", text: language.value });
  });
  setInterval(() => {
    if (!state.value.ready) return;
    missed.value++;
    send({ op: "ping" });
  }, PING_MS);
}

/** The cluster continues from its saved state, which does not include a scoring function. */
export function restart(): void {
  worker?.terminate();
  location.reload();
}

export const openDatabase = () => Database.open(DATABASE);

/** Starts again from what the database has now, at the view in `fragment`. Other tabs stop. */
export function reloadFromDatabase(fragment = ""): void {
  worker?.terminate();
  new BroadcastChannel(DATABASE).postMessage("taken");
  history.replaceState(null, "", location.pathname + location.search + fragment);
  location.reload();
}

/** Deletes the cluster, the files and the progress of the lessons, and loads the page again. */
export async function reset(): Promise<void> {
  worker?.terminate();
  forgetStored();
  try {
    await (await openDatabase()).clear();
  } finally {
    reloadFromDatabase();
  }
}

export const transport: Transport = {
  call: (name, params) =>
    new Promise((resolve, reject) => {
      const id = ++lastId;
      receivers.set(id, ({ result, problem }) => {
        receivers.delete(id);
        if (problem) reject(new Rejected(problem));
        else resolve(result);
      });
      send({ op: "call", id, name, params });
    }),

  async *stream(name, params, abort) {
    const id = ++lastId;
    let arrived: FromWorker[] = [];
    let wake = () => {};
    receivers.set(id, (message) => {
      arrived.push(message);
      wake();
    });
    abort.addEventListener("abort", () => wake());
    send({ op: "stream", id, name, params });
    try {
      while (true) {
        abort.throwIfAborted();
        const messages = arrived;
        arrived = [];
        if (messages.length === 0) {
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
        for (const { item, problem } of messages) {
          if (problem) throw new Rejected(problem);
          if (item === undefined) return;
          yield item;
        }
      }
    } finally {
      receivers.delete(id);
      send({ op: "abort", id });
    }
  },

  live(handlers) {
    live = handlers;
    queueMicrotask(handlers.onOpen);
    return (text) => send({ op: "live", text });
  },
};
