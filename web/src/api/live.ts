/** The tab's one channel, which carries all feeds; see `kajitori/dashboard/session.py`. */
import { openLive, signedOut } from "./http";

interface Subscription {
  feed: string;
  params: object;
  /** `isFirst` marks the first update on a connection, which replaces everything before it. */
  receive(update: unknown, isFirst: boolean): void;
  isFirst: boolean;
}

export interface TerminalHandlers {
  receive(messages: never[]): void;
  /** Its shell has ended with the connection. */
  lost(): void;
}

/** The server bounds the size of a message. */
const PIECE_CHARACTERS = 200_000;
const RECONNECT_MS = 1000;
/** After an update the page rests this many times as long as the update took, so that input stays responsive. */
const REST_FACTOR = 5;
const REST_MS_MAX = 1000;

const subscriptions = new Map<number, Subscription>();
let sendText: ((text: string) => void) | undefined;
let isOpen = false;
let lastId = 0;
const terminals = new Map<number, TerminalHandlers>();
/** Messages of terminals that wait for the connection. */
let unsent: object[] = [];
let filesChanged = () => {};

/** The listener is also called after each new connection, before which notices may have been lost. */
export function onFilesChanged(listener: () => void): void {
  filesChanged = listener;
}

function send(message: object): void {
  sendText?.(JSON.stringify(message));
}

function open(id: number, subscription: Subscription): void {
  subscription.isFirst = true;
  send({ op: "open", id, feed: subscription.feed, params: subscription.params });
}

function receive(text: string): void {
  const began = performance.now();
  const updates = JSON.parse(text);
  if (updates.filesChanged) {
    filesChanged();
    return;
  }
  if (updates.terminal) {
    terminals.get(updates.terminal)?.receive(updates.messages);
    return;
  }
  // A hidden tab gets no animation frame, so the server merges its updates until it is shown again.
  requestAnimationFrame(() => {
    setTimeout(() => send({ op: "next" }), Math.min(REST_FACTOR * (performance.now() - began), REST_MS_MAX));
  });
  for (const [id, update] of Object.entries(updates)) {
    const subscription = subscriptions.get(Number(id));
    if (!subscription) continue;
    subscription.receive(update, subscription.isFirst);
    subscription.isFirst = false;
  }
}

export function connect(): void {
  sendText ??= openLive({
    onOpen() {
      isOpen = true;
      filesChanged();
      unsent.splice(0).forEach(send);
      for (const [id, subscription] of subscriptions) open(id, subscription);
    },
    onMessage: receive,
    onClose() {
      sendText = undefined;
      isOpen = false;
      unsent = [];
      for (const each of terminals.values()) each.lost();
      if (!signedOut.value) setTimeout(connect, RECONNECT_MS);
    },
  });
}

/** Returns the function that ends the subscription. */
export function subscribe<U>(feed: string, params: object, receive: (update: U, isFirst: boolean) => void): () => void {
  const id = ++lastId;
  const subscription = { feed, params, receive, isFirst: true };
  subscriptions.set(id, subscription);
  open(id, subscription);
  return () => {
    subscriptions.delete(id);
    send({ op: "close", id });
  };
}

/** Returns the function that sends a message; see `kajitori/dashboard/terminals.py`. */
export function openTerminal(handlers: TerminalHandlers): (message: object) => void {
  const id = ++lastId;
  terminals.set(id, handlers);
  return (message) => {
    // Half of a surrogate pair is not valid for Python, and a piece must not end within a pair.
    const text = JSON.stringify(message, (_, value) =>
      typeof value === "string" ? value.replace(/\p{Cs}/gu, "\ufffd") : value,
    ).replace(/[\ud800-\udfff]/g, (half) => `\\u${half.charCodeAt(0).toString(16)}`);
    for (let start = 0; start < text.length; start += PIECE_CHARACTERS) {
      const end = start + PIECE_CHARACTERS;
      unsent.push({ op: "terminal", id, text: text.slice(start, end), more: end < text.length });
    }
    if (isOpen) unsent.splice(0).forEach(send);
  };
}
