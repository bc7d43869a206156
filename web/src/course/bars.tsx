import { Message } from "../ui/message";
export interface Bar {
  name: string;
  /** From 0 to 1. */
  share: number;
  value: string;
  state: "ok" | "waiting" | "bad" | "done";
  note?: string;
}

/** `mark` is a share at which all bars have a line. */
export function Bars({ bars, mark }: { bars: Bar[]; mark?: number }) {
  return (
    <ul class="bars">
      {bars.map(({ name, share, value, state, note }) => (
        <li key={name} class={state}>
          <span class="name">{name}</span>
          <span class="track">
            <span class="fill" style={{ width: `${100 * Math.min(share, 1)}%` }} />
            {mark !== undefined && <span class="line" style={{ left: `${100 * mark}%` }} />}
          </span>
          <span class="value">{value}</span>
          {note && (
            <small>
              <Message text={note} />
            </small>
          )}
        </li>
      ))}
    </ul>
  );
}
