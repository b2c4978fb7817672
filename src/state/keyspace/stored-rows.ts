/**
 * Named strings that all replicas share. They are stored in a hash in the internal database, so
 * they are encrypted and become durable in the same commit as the data. This module does not
 * interpret them.
 * @module
 */
import type { HashView } from "./collections.ts";

/** Names and values are latin1, one character per byte. */
export interface TextRows {
  readonly all: ReadonlyMap<string, string>;
  /** Must be called only from a write. @param text - If empty, the row is deleted. */
  set(name: string, text: string): void;
}

export interface RowChange {
  readonly name: string;
  /** The value that the row must still have, or "" if the row must not exist. */
  readonly from: string;
  readonly to: string;
}

interface Hashes {
  hash(key: Uint8Array): HashView;
}

export class StoredRows implements TextRows {
  /** Called after each change. */
  changed: (name: string) => void = () => {};
  /** Counts the changes. */
  version = 0;
  private readonly hashName: Buffer;
  private readonly database: Hashes;
  private readonly begin: () => void;
  private rows: Map<string, string> | null = null;
  private readonly watchers = new Set<(name: string, text: string) => void>();

  /** @param begin - Prepares `database` for a command. */
  constructor(hashName: string, database: Hashes, begin: () => void) {
    this.hashName = Buffer.from(hashName);
    this.database = database;
    this.begin = begin;
  }

  /** The number of rows, or 0 if they have not been read yet. It never reads from the store. */
  get knownSize(): number {
    return this.rows?.size ?? 0;
  }

  /** Reads the hash on the first call. */
  get all(): Map<string, string> {
    if (this.rows !== null) return this.rows;
    const rows = new Map<string, string>();
    this.begin();
    const hash = this.database.hash(this.hashName);
    hash.visit(0, hash.length, (names, from, to, values, start, end) => {
      rows.set(names.toString("latin1", from, to), values.toString("latin1", start, end));
    });
    this.rows = rows;
    return rows;
  }

  /**
   * @param watcher - Gets the name and the present text of each row that is about to change.
   * @returns a function that ends the calls.
   */
  beforeChange(watcher: (name: string, text: string) => void): () => void {
    this.watchers.add(watcher);
    return () => void this.watchers.delete(watcher);
  }

  set(name: string, text: string): void {
    const { all } = this;
    for (const watcher of this.watchers) watcher(name, all.get(name) ?? "");
    const field = Buffer.from(name, "latin1");
    this.begin();
    const hash = this.database.hash(this.hashName);
    if (text === "") {
      hash.delete(field);
      all.delete(name);
    } else {
      hash.set(field, Buffer.from(text, "latin1"));
      all.set(name, text);
    }
    this.version++;
    this.changed(name);
  }
}
