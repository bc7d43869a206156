/** What carries the page's requests: HTTP to `kajitori dashboard`, or messages to the playground's worker. */

export interface Problem {
  code: number;
  reason: string;
  message: string;
  /** The message in Japanese, if it is Kajitori's own. */
  ja?: string;
}

export class Rejected extends Error {
  constructor(readonly problem: Problem) {
    super(problem.message);
  }
}

export interface LiveHandlers {
  onOpen(): void;
  onMessage(text: string): void;
  onClose(): void;
}

/** A response with an error is thrown as `Rejected`. See `kajitori/dashboard/backend.py`. */
export interface Transport {
  call(name: string, params: object): Promise<unknown>;
  /** The messages of a command. Aborting ends it, and throws. */
  stream(name: string, params: object, abort: AbortSignal): AsyncIterable<unknown>;
  /** Opens the channel of the feeds. Returns the function that sends to it, which does nothing while it is closed. */
  live(handlers: LiveHandlers): (text: string) => void;
}
