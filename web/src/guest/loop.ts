/** The event loop. The host runs the promises' jobs after each step. */
import { act } from "./system";

export const ticks: (() => void)[] = [];
export const tasks: (() => void)[] = [];
/** Whatever keeps the process running. */
export const referenced = new Set<object>();

type Handlers = Record<string, (...values: never[]) => void>;
const channels = new Map<number, Channel>();
let lastId = 0;

/** A server, a socket or a request. Python numbers those that it opens below zero. */
export class Channel {
  constructor(
    readonly handlers: Handlers,
    readonly id = ++lastId,
  ) {
    channels.set(id, this);
    referenced.add(this);
  }

  send(action: string, ...values: unknown[]): this {
    act(action, this.id, ...values);
    return this;
  }

  keepAlive(keeps: boolean): void {
    if (keeps && channels.has(this.id)) referenced.add(this);
    else referenced.delete(this);
  }

  close(): void {
    referenced.delete(this);
    if (channels.delete(this.id)) this.send("close");
  }
}

export function dispatch(id: number, event: string, ...values: never[]): void {
  channels.get(id)?.handlers[event]?.(...values);
}

/** Calls back in a later step of the event loop. */
export function later(run: () => unknown, done: (error: Error | null, result?: unknown) => void): void {
  tasks.push(() => {
    let result: unknown;
    try {
      result = run();
    } catch (error) {
      return done(error as Error);
    }
    done(null, result);
  });
}
