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

export class Displaced extends Error {}

const STORES = ["records", "facts"];

function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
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
    return this.transaction(async (records, facts) => {
      facts.put(this.owner, "owner");
      const [keys, rows, revision, journal] = await Promise.all([
        result(records.getAllKeys()),
        result(records.getAll()),
        result(facts.get("revision")),
        result(facts.get("journal")),
      ]);
      return {
        store: { revision, records: Object.fromEntries(keys.map((key, place) => [key, rows[place]])) },
        journal,
      };
    });
  }

  /** Writes all or nothing. Throws `Displaced`. */
  save({ store: { revision, records: rows = {} }, journal }: Saved): Promise<void> {
    return this.transaction(async (records, facts) => {
      if ((await result(facts.get("owner"))) !== this.owner) throw new Displaced();
      for (const [key, row] of Object.entries(rows)) {
        if (row === null) records.delete(key);
        else records.put(row, key);
      }
      if (revision) facts.put(revision, "revision");
      if (journal) facts.put(journal, "journal");
    });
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
