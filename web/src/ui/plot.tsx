import { clockTime, t } from "../lib/text";

const SPAN_S_MIN = 60;
/** A longer pause between two samples is drawn as a gap. */
const GAP_S = 20;

interface Props {
  title: string;
  /** Seconds since the epoch and values, oldest first; at least one. */
  points: [number, number][];
  format(value: number): string;
  limit?: number | undefined;
}

/** A time series, with its current and highest value as text. */
export function Plot({ title, points, format, limit }: Props) {
  const [end, last] = points.at(-1) ?? [0, 0];
  const start = Math.min(points[0]?.[0] ?? end, end - SPAN_S_MIN);
  const peak = Math.max(...points.map(([, value]) => value));
  const x = (time: number) => (1 + (98 * (time - start)) / (end - start)).toFixed(2);
  const y = (value: number) => (97 - (80 * value) / (Math.max(peak, limit ?? 0) || 1)).toFixed(2);
  const runs: [number, number][][] = [];
  for (const point of points) {
    const run = runs.at(-1);
    if (run && point[0] - (run.at(-1)?.[0] ?? 0) <= GAP_S) run.push(point);
    else runs.push([point]);
  }
  const line = (run: [number, number][]) => `M${run.map(([time, value]) => `${x(time)} ${y(value)}`).join("L")}`;
  return (
    <figure class="plot">
      <figcaption>
        <span>{title}</span>
        <strong>{format(last)}</strong>
        <span class="muted">{t(`peak ${format(peak)}`, `最大 ${format(peak)}`)}</span>
      </figcaption>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
        <path class="grid" d="M0 17H100M0 57H100M0 97H100" />
        <path class="area" d={runs.map((run) => `${line(run)}V97H${x(run[0]?.[0] ?? 0)}z`).join("")} />
        <path class="line" d={runs.map(line).join("")} />
        {!!limit && <path class="limit" d={`M0 ${y(limit)}H100`} />}
        <path class="now" d={`M${x(end)} ${y(last)}h0`} />
      </svg>
      <div class="axis muted">
        <span>{clockTime(start * 1000)}</span>
        {!!limit && <span>{t(`limit ${format(limit)}`, `上限 ${format(limit)}`)}</span>}
        <span>{clockTime(end * 1000)}</span>
      </div>
    </figure>
  );
}
