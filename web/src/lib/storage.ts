/** Values that survive a reload. Playgrounds below different paths of one host keep theirs apart. */
import { effect, type Signal, signal } from "@preact/signals";
import { BASE } from "./site";

const PREFIX = `kajitori:${BASE}:`;

/** Set once the browser has rejected a value, for example because its storage is full. */
export const isStorageFull = signal(false);
let isForgotten = false;

function parsed(text: string | null): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}

export type Stored<T> = Signal<T> & { isValid(value: unknown): boolean };

/** A signal that is kept as JSON, and shared with other tabs. A stored value that fails `isValid` is ignored. */
export function stored<T>(name: string, initial: T, isValid: (value: unknown) => boolean): Stored<T> {
  const key = PREFIX + name;
  let known = "";
  const read = (): T => {
    const found = parsed(localStorage.getItem(key));
    const value = found !== undefined && isValid(found) ? (found as T) : initial;
    known = JSON.stringify(value);
    return value;
  };
  const current = signal(read());
  addEventListener("storage", (event) => {
    if (event.key === key) current.value = read();
  });
  effect(() => {
    const text = JSON.stringify(current.value);
    if (text === known || isForgotten) return;
    known = text;
    try {
      localStorage.setItem(key, text);
    } catch {
      isStorageFull.value = true;
    }
  });
  return Object.assign(current, { isValid });
}

/** Deletes all stored values. The page must be loaded again afterwards. */
export function forgetStored(): void {
  isForgotten = true;
  for (const key of Object.keys(localStorage)) if (key.startsWith(PREFIX)) localStorage.removeItem(key);
}
