/** The way out of QuickJS. `../engines/node.ts` has the host, and `learn/containers/node/` takes the actions. */

export type Exports = Record<string, unknown>;
export type Callback = (...values: unknown[]) => unknown;

declare const host: {
  act(json: string, isLast: boolean): void;
  library(name: string): ((module: object, exports: object, require: (name: string) => unknown) => void) | undefined;
  evaluate(source: string, file: string): unknown;
  evaluateModule(source: string, file: string): Promise<unknown>;
  random(size: number): Uint8Array;
  localize(method: string, json: string): string;
  memory(): number;
  /** Serves the imports of these sources. */
  require(name: string): unknown;
};
export const engine = host;

/** The process and its machine, from the first turn. */
export const facts = {} as {
  file: string;
  source: string | null;
  prints: boolean;
  argv: string[];
  env: Record<string, string>;
  cwd: string;
  pid: number;
  uid: number;
  gid: number;
  version: string;
  hostname: string;
  address: string;
  cores: number;
  memoryBytes: number;
  packages: string[];
};

export function act(name: string, ...values: unknown[]): void {
  host.act(JSON.stringify([name, ...values]), name === "exit");
}

export function codedError(code: string, message: string, fields: object = {}): Error {
  return Object.assign(new Error(message), { code }, fields);
}

/**
 * Also reports it, because the program may catch the error. `what` is the id of a message in `kajitori/kit/translations`,
 * and `name` its only field.
 */
export function unavailable(what: string, name = "", code = "ERR_NOT_AVAILABLE"): Error {
  act("gap", what, name);
  return codedError(code, `${what.replace("{name}", () => name)} is not available in the playground`);
}

export function encode(data: string | Uint8Array, encoding?: BufferEncoding): string {
  return (typeof data === "string" ? Buffer.from(data, encoding) : data).toBase64();
}

export const decode = (text: string) => Buffer.from(Uint8Array.fromBase64(text).buffer);

export const callbackIn = (values: unknown[]) =>
  values.find((each) => typeof each === "function") as Callback | undefined;
