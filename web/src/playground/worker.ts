/** The Web Worker that runs the cluster. The page gets a response only after the writes before it are saved. */
import { type Changes, Database, Displaced, type Saved } from "./database";
import type { FromWorker, Manifest, ToWorker } from "./messages";
import { type Cluster, type Python, startPython } from "./python";

interface Turn {
  delay: number | null;
  changes: Changes | null;
  journal: boolean;
  messages: FromWorker[];
}

const JOURNAL = "/tmp/journal.db";
const IMAGES = "/tmp/images.yaml";

let cluster: Cluster | undefined;
let python: Python;
/** Missing if the browser rejects it. The cluster then runs without being saved. */
let database: Database | undefined;
let timer = 0;
/** What has gathered while the last transaction runs. */
let waiting: (Saved & { messages: FromWorker[] }) | undefined;
let isSaving = false;

const send = (...messages: FromWorker[]) => postMessage(messages);

function end(reason: FromWorker): void {
  send(reason);
  close();
}

function stopSaving(error: unknown): undefined {
  database = undefined;
  if (error instanceof Displaced) end({ displaced: true });
  else send({ unsaved: String(error) });
}

async function deliver(): Promise<void> {
  if (isSaving) return;
  isSaving = true;
  while (waiting) {
    const batch = waiting;
    waiting = undefined;
    if (batch.store.revision || batch.journal) await database?.save(batch).catch(stopSaving);
    if (batch.messages.length > 0) send(...batch.messages);
  }
  isSaving = false;
}

/** Unlike a timer, a message runs without a least delay, and still lets the page's messages in between. */
const soon = new MessageChannel();
let isTurnDue = false;

function requestTurn(): void {
  if (!isTurnDue) soon.port2.postMessage(null);
  isTurnDue = true;
}

soon.port1.onmessage = () => {
  isTurnDue = false;
  clearTimeout(timer);
  if (!cluster) return;
  const { delay, changes, journal, messages }: Turn = JSON.parse(cluster.turn());
  waiting ??= { store: {}, messages: [] };
  if (changes) waiting.store = { ...changes, records: { ...waiting.store.records, ...changes.records } };
  if (journal) waiting.journal = python.FS.readFile(JOURNAL);
  waiting.messages = waiting.messages.concat(messages);
  void deliver();
  if (delay === 0) requestTurn();
  else if (delay !== null) timer = setTimeout(requestTurn, Math.ceil(delay * 1000));
};

/** The teacher's table of images. Some servers send their first page for a missing file. */
async function fetchImages(url: string): Promise<Uint8Array> {
  const response = await fetch(url, { cache: "no-cache" }).catch(() => null);
  const exists = response?.ok && !response.headers.get("Content-Type")?.includes("html");
  return new Uint8Array(exists ? await response.arrayBuffer() : new ArrayBuffer(0));
}

async function start(manifest: Manifest, name: string, imagesUrl: string): Promise<void> {
  const images = fetchImages(imagesUrl);
  python = await startPython(manifest, send);
  send({ stage: "cluster" });
  const { Worker } = python.pyimport("kajitori.app.playground.worker");
  database = await Database.open(name).catch(stopSaving);
  const saved = await database?.take().catch(stopSaving);
  const tabs = new BroadcastChannel(name);
  tabs.postMessage("taken");
  // An empty write finds out at once whether this tab is still the owner.
  tabs.onmessage = () => database?.save({ store: {} }).catch(stopSaving);
  if (saved?.journal) python.FS.writeFile(JOURNAL, saved.journal);
  python.FS.writeFile(IMAGES, await images);
  cluster = Worker(JSON.stringify(saved?.store ?? {}), JOURNAL, IMAGES);
  requestTurn();
}

addEventListener("error", (event) => end({ failed: event.message }));
addEventListener("message", ({ data }: MessageEvent<ToWorker>) => {
  if (data.op === "start") {
    start(data.manifest, data.database, data.images).catch((error) => end({ failed: String(error) }));
  } else if (data.op === "ping") {
    send({ pong: true });
  } else {
    // Half of a surrogate pair, as from a cut emoji, is not valid in JSON for Python.
    cluster?.receive(
      JSON.stringify(data, (_, value) => (typeof value === "string" ? value.replace(/\p{Cs}/gu, "\ufffd") : value)),
    );
    requestTurn();
  }
});
