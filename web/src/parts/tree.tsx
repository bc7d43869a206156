/** Objects below their owners. Long lists are folded, with the unhealthy objects first. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isUnhealthy, type Row } from "../api/rows";
import { groupBy, naturalKey, sortedBy } from "../lib/collections";
import { count, t } from "../lib/text";
import { HealthMark } from "../ui/health";

const SHOWN = 12;
const MORE = 100;
/** Owner references may form a cycle. */
const DEPTH_MAX = 8;

interface Props {
  roots: Row[];
  rows: Row[];
  /** The name and the details of an object. */
  label(row: Row): ComponentChildren;
}

export function Tree({ roots, rows, label }: Props) {
  return <Level rows={roots} owned={groupBy(rows, (row) => row.owner)} label={label} depth={0} />;
}

function Level({ rows, ...rest }: Omit<Props, "roots"> & { owned: Map<string, Row[]>; depth: number }) {
  const { owned, label, depth } = rest;
  const [shown, setShown] = useState(depth ? SHOWN : MORE);
  const rank = (row: Row) => `${rows.length > shown && !isUnhealthy(row.health)}${!owned.has(row.id)}`;
  const hidden = count(rows.length - shown);
  return (
    <ul class="tree">
      {sortedBy(rows, (row) => `${rank(row)} ${row.kind.kind} ${naturalKey(row.name)}`)
        .slice(0, shown)
        .map((row) => (
          <li key={row.id}>
            <div class="leaf">
              <HealthMark health={row.health} />
              <span class="kind">{row.kind.kind}</span>
              {label(row)}
            </div>
            {owned.has(row.id) && depth < DEPTH_MAX && (
              <Level {...rest} rows={owned.get(row.id) ?? []} depth={depth + 1} />
            )}
          </li>
        ))}
      {rows.length > shown && (
        <li>
          <button type="button" class="link leaf" onClick={() => setShown(shown + MORE)}>
            {t(`${hidden} more`, `ほか${hidden}件`)}
          </button>
        </li>
      )}
    </ul>
  );
}
