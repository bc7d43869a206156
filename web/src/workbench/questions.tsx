/** Dialogs for which a command waits. */
import { signal } from "@preact/signals";
import { type ComponentChildren, Fragment } from "preact";

const waiting = signal<{ id: number; dialog: ComponentChildren }[]>([]);
let lastId = 0;

/** Shows a dialog until it replies. The result is null if the command ends first. */
export function askUser<T>(
  ended: AbortSignal,
  render: (reply: (value: T | null) => void) => ComponentChildren,
): Promise<T | null> {
  const id = ++lastId;
  const focused = document.activeElement as HTMLElement | null;
  return new Promise((resolve) => {
    const cancel = () => reply(null);
    const reply = (value: T | null) => {
      ended.removeEventListener("abort", cancel);
      waiting.value = waiting.value.filter((each) => each.id !== id);
      setTimeout(() => focused?.focus());
      resolve(value);
    };
    ended.addEventListener("abort", cancel);
    waiting.value = [...waiting.value, { id, dialog: render(reply) }];
  });
}

export function Questions() {
  const [first] = waiting.value;
  return first ? <Fragment key={first.id}>{first.dialog}</Fragment> : null;
}
