/** The tab's one channel, which carries all feeds; see `kajitori/dashboard/session.py`. */
import { openLive, signedOut } from "./http";

interface Subscription {
  feed: string;
  params: object;
  /** `isFirst` marks the first update on a connection, which replaces everything before it. */
  receive(update: unknown, isFirst: boolean): void;
  isFirst: boolean;
}

const RECONNECT_MS = 1000;
/** After an update the page rests this many times as long as the update took, so that input stays responsive. */
const REST_FACTOR = 5;
const REST_MS_MAX = 1000;

const subscriptions = new Map<number, Subscription>();
let sendText: ((text: string) => void) | undefined;
let lastId = 0;

function send(message: object): void {
  sendText?.(JSON.stringify(message));
}

function open(id: number, subscription: Subscription): void {
  subscription.isFirst = true;
  send({ op: "open", id, feed: subscription.feed, params: subscription.params });
}

function receive(text: string): void {
  const began = performance.now();
  // A hidden tab gets no animation frame, so the server merges its updates until it is shown again.
  requestAnimationFrame(() => {
    setTimeout(() => send({ op: "next" }), Math.min(REST_FACTOR * (performance.now() - began), REST_MS_MAX));
  });
  for (const [id, update] of Object.entries(JSON.parse(text))) {
    const subscription = subscriptions.get(Number(id));
    if (!subscription) continue;
    subscription.receive(update, subscription.isFirst);
    subscription.isFirst = false;
  }
}

export function connect(): void {
  sendText ??= openLive({
    onOpen() {
      for (const [id, subscription] of subscriptions) open(id, subscription);
    },
    onMessage: receive,
    onClose() {
      sendText = undefined;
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
