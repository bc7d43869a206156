/** The last minutes of some values, each as a small line chart. */
import { useEffect, useRef, useState } from "preact/hooks";

export interface Track {
  name: string;
  value: number;
  /** The value with its unit. */
  text: string;
  /** The top of the chart, unless a value is higher. */
  least: number;
  state: "ok" | "waiting" | "bad";
}

const [POINTS, HEIGHT, EVERY_MS] = [120, 30, 1000];

/** Samples the tracks every second. */
export function Timeline({ tracks }: { tracks: Track[] }) {
  const latest = useRef(tracks);
  latest.current = tracks;
  const [samples, setSamples] = useState<number[][]>([]);
  useEffect(() => {
    const sample = () => setSamples((before) => [...before.slice(-POINTS), latest.current.map(({ value }) => value)]);
    const timer = setInterval(sample, EVERY_MS);
    return () => clearInterval(timer);
  }, []);
  return (
    <ul class="history">
      {tracks.map(({ name, text, least, state }, index) => (
        <li key={name} class={state}>
          <span>{name}</span>
          <svg viewBox={`0 0 ${POINTS} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
            <polyline
              points={pointsOf(
                samples.map((sample) => sample[index] ?? 0),
                least,
              )}
            />
          </svg>
          <strong>{text}</strong>
        </li>
      ))}
    </ul>
  );
}

/** The newest value is at the right edge. */
function pointsOf(values: number[], least: number): string {
  const top = 1.1 * Math.max(least, ...values);
  const first = POINTS + 1 - values.length;
  return values.map((value, index) => `${first + index},${(HEIGHT * (1 - value / top)).toFixed(1)}`).join(" ");
}
