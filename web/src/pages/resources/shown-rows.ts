/** Sorts and filters a live list. Keys and search texts are computed once per row, and an update sorts only its rows. */
import { useMemo } from "preact/hooks";
import { isUnhealthy, type Row } from "../../api/rows";
import { naturalKey, sortedBy } from "../../lib/collections";
import { param } from "../../lib/router";

export interface Field {
  name: string;
  value(row: Row): string;
}

/** A row is never changed, only replaced, so the texts that are derived from it stay right. */
interface Entry {
  row: Row;
  key: string;
  text: string;
}

function entryOf(row: Row, field: Field | undefined): Entry {
  return {
    row,
    key: `${naturalKey(field?.value(row) ?? "")} ${row.name} ${row.namespace}`,
    text: `${row.name} ${row.namespace} ${row.cells.join(" ")} ${row.labels}`.toLowerCase(),
  };
}

function updated(before: Entry[], rows: Row[], field: Field | undefined): Entry[] {
  const unseen = new Set(rows);
  const kept = before.filter((entry) => unseen.delete(entry.row));
  const added = sortedBy(
    Array.from(unseen, (row) => entryOf(row, field)),
    (entry) => entry.key,
  );
  const merged: Entry[] = [];
  let place = 0;
  for (const entry of added) {
    for (let old = kept[place]; old && old.key <= entry.key; old = kept[++place]) merged.push(old);
    merged.push(entry);
  }
  return merged.concat(kept.slice(place));
}

export function useShownRows(rows: Row[], field: Field | undefined, isReversed: boolean): Row[] {
  const [search, onlyUnhealthy] = [param("q"), param("unhealthy") !== ""];
  const order = useMemo(() => ({ field, entries: [] as Entry[] }), [field]);
  const sorted = useMemo(() => {
    order.entries = updated(order.entries, rows, order.field);
    return order.entries;
  }, [rows, order]);
  return useMemo(() => {
    let found = onlyUnhealthy ? sorted.filter((entry) => isUnhealthy(entry.row.health)) : sorted;
    for (const word of search.toLowerCase().match(/\S+/g) ?? []) {
      found = found.filter((entry) => entry.text.includes(word));
    }
    const shown = found.map((entry) => entry.row);
    return isReversed ? shown.reverse() : shown;
  }, [sorted, search, onlyUnhealthy, isReversed]);
}
