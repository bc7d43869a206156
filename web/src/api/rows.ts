/** Live collections. Views that show the same collection share one feed. */
import { type Signal, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Problem } from "./http";
import { subscribe } from "./live";
import type { Health, Kind, PackedRow } from "./types";

export interface Row {
  id: string;
  kind: Kind;
  namespace: string;
  name: string;
  version: string;
  /** The time of creation; for an event, when it was last seen. */
  time: string;
  health: Health;
  owner: string;
  /** `key=value`, separated by spaces. */
  labels: string;
  cells: (string | number)[];
}

export interface Column {
  name: string;
  wide: boolean;
}

export interface Rows {
  rows: Row[];
  columns: Column[];
  /** Whether the list is complete. */
  synced: boolean;
  error?: Problem | null;
}

export interface RowQuery {
  kind: Kind | undefined;
  namespace?: string;
  labels?: string;
  fields?: string;
  unhealthy?: boolean;
}

type Update = Partial<Omit<Rows, "rows">> & { rows?: PackedRow[]; gone?: string[] };

const EMPTY: Rows = { rows: [], columns: [], synced: false };
const UNKNOWN_KIND: Rows = { ...EMPTY, synced: true };
/** A feed outlives its last view by this time, because the next view often shows it too. */
const LINGER_MS = 1000;
const LINGERING_MAX = 24;

export function unpack(kind: Kind, packed: PackedRow): Row {
  const [id, namespace, name, version, time, health, owner, labels, cells] = packed;
  return { id, kind, namespace, name, version, time, health, owner, labels, cells };
}

interface Collection {
  state: Signal<Rows>;
  views: number;
  timer?: number;
  close(): void;
}

const collections = new Map<string, Collection>();

function closeLater(collection: Collection): void {
  clearTimeout(collection.timer);
  const lingerMs = collections.size > LINGERING_MAX ? 0 : LINGER_MS;
  collection.timer = setTimeout(() => collection.views === 0 && collection.close(), lingerMs);
}

function collectionOf(
  kind: Kind,
  { namespace = "", labels = "", fields = "", unhealthy = false }: RowQuery,
): Collection {
  const { apiVersion, plural } = kind;
  const params = { apiVersion, plural, namespace: kind.namespaced ? namespace : "", labels, fields, unhealthy };
  const key = JSON.stringify(params);
  const known = collections.get(key);
  if (known) return known;
  const state = signal(EMPTY);
  const byId = new Map<string, Row>();
  const unsubscribe = subscribe<Update>("rows", params, ({ rows = [], gone = [], ...rest }, isFirst) => {
    if (isFirst) byId.clear();
    for (const packed of rows) byId.set(packed[0], unpack(kind, packed));
    for (const id of gone) byId.delete(id);
    state.value = { ...(isFirst ? EMPTY : state.peek()), ...rest, rows: [...byId.values()] };
  });
  const close = () => {
    collections.delete(key);
    unsubscribe();
  };
  const collection = { state, views: 0, close };
  collections.set(key, collection);
  return collection;
}

/** A query without a kind has no rows. */
export function useManyRows(queries: RowQuery[]): Rows[] {
  const used = queries.map((query) => query.kind && collectionOf(query.kind, query));
  for (const collection of used) clearTimeout(collection?.timer);
  // biome-ignore lint/correctness/useExhaustiveDependencies: equal queries have the same collections
  useEffect(() => {
    const held = used.filter((collection) => collection !== undefined);
    for (const collection of held) collection.views++;
    return () => {
      for (const collection of held) {
        collection.views--;
        closeLater(collection);
      }
    };
  }, [JSON.stringify(queries)]);
  return used.map((collection) => collection?.state.value ?? UNKNOWN_KIND);
}

export function useRows(query: RowQuery): Rows {
  return useManyRows([query])[0] ?? EMPTY;
}

export function cellOf(row: Row, columns: Column[], name: string): string {
  return String(row.cells[columns.findIndex((column) => column.name === name)] ?? "");
}

export function isUnhealthy(health: Health): boolean {
  return health === "bad" || health === "waiting";
}

/** A term of a field selector. */
export function fieldIs(field: string, value: string): string {
  return `${field}=${value.replace(/[\\,=]/g, "\\$&")}`;
}
