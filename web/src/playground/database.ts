/**
 * The cluster's copy in IndexedDB. One tab owns it: the one that opened it last. Every write checks that within its
 * transaction, because Web Locks are missing on a classroom's plain HTTP server.
 */

/** See `kajitori/app/playground/store.py`. A null record is deleted. */
export interface Changes {
  revision: number;
  records: Record<string, unknown>;
}

export interface Saved {
  store: Partial<Changes>;
  journal?: Uint8Array;
}

/** With the values of the page, which are in localStorage. */
export interface Snapshot extends Saved {
  page: Record<string, unknown>;
}

export class Displaced extends Error {}

const STORES = ["records", "facts"];

function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

async function read(records: IDBObjectStore, facts: IDBObjectStore): Promise<Saved> {
  const [keys, rows, revision, journal] = await Promise.all([
    result(records.getAllKeys()),
    result(records.getAll()),
    result(facts.get("revision")),
    result(facts.get("journal")),
  ]);
  return { store: { revision, records: Object.fromEntries(keys.map((key, place) => [key, rows[place]])) }, journal };
}

function write(records: IDBObjectStore, facts: IDBObjectStore, { store, journal }: Saved): void {
  for (const [key, row] of Object.entries(store.records ?? {})) {
    if (row === null) records.delete(key);
    else records.put(row, key);
  }
  if (store.revision) facts.put(store.revision, "revision");
  if (journal) facts.put(journal, "journal");
}

export class Database {
  private readonly owner = crypto.getRandomValues(new Uint32Array(4)).join();

  private constructor(private readonly connection: IDBDatabase) {}

  static async open(name: string): Promise<Database> {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => {
      for (const store of STORES) request.result.createObjectStore(store);
    };
    return new Database(await result(request));
  }

  /** Becomes the owner, and returns the content. */
  take(): Promise<Saved> {
    return this.transaction((records, facts) => {
      facts.put(this.owner, "owner");
      return read(records, facts);
    });
  }

  /** Writes all or nothing. Throws `Displaced`. */
  save(changes: Saved): Promise<void> {
    return this.transaction(async (records, facts) => {
      if ((await result(facts.get("owner"))) !== this.owner) throw new Displaced();
      write(records, facts, changes);
    });
  }

  /** Replaces all or nothing, and ends the claim of the owner. Keeps the old content, with the old `page`. */
  replace(content: Saved, page: Snapshot["page"]): Promise<void> {
    return this.transaction(async (records, facts) => {
      const previous: Snapshot = { ...(await read(records, facts)), page };
      records.clear();
      facts.clear();
      facts.put(previous, "previous");
      write(records, facts, content);
    });
  }

  /** What the last `replace` has kept. */
  readPrevious(): Promise<Snapshot | undefined> {
    return this.transaction((_, facts) => result(facts.get("previous")));
  }

  /** Deletes the content, and with it the claim of the owner. */
  clear(): Promise<void> {
    return this.transaction(async (records, facts) => {
      records.clear();
      facts.clear();
    });
  }

  private async transaction<T>(work: (records: IDBObjectStore, facts: IDBObjectStore) => Promise<T>): Promise<T> {
    const transaction = this.connection.transaction(STORES, "readwrite", { durability: "relaxed" });
    const committed = new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
    const [value] = await Promise.all([
      work(transaction.objectStore("records"), transaction.objectStore("facts")),
      committed,
    ]);
    return value;
  }
}
