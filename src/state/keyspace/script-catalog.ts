/**
 * The keys of the databases for scripts in log entries: DBSIZE, KEYS, SCAN and RANDOMKEY. They see
 * exactly the keys that exist at the entry's time, in the order of their names. The node's own
 * catalog has another order on each node, contains expired keys, and leaves out damaged records.
 * @module
 */
import type { KeyCatalog, Keyspace, ScanPage } from "./api.ts";

/** Keys that one step of the node's catalog visits. */
const stepKeys = 10_000;
/** Units of work for one key, whose record may have to be read and decrypted. */
const keyWork = 500;

export class ScriptCatalog implements KeyCatalog {
  private readonly catalog: KeyCatalog;
  private readonly keyspace: Pick<Keyspace, "random" | "work">;

  constructor(catalog: KeyCatalog, keyspace: Pick<Keyspace, "random" | "work">) {
    this.catalog = catalog;
    this.keyspace = keyspace;
  }

  private all(database: number): Buffer[] {
    const keys: Buffer[] = [];
    let cursor = 0n;
    do {
      const page = this.catalog.scan(database, cursor, stepKeys, true);
      for (const key of page.keys) keys.push(key);
      cursor = page.cursor;
    } while (cursor !== 0n);
    this.keyspace.work += keys.length * keyWork;
    return keys.sort(Buffer.compare);
  }

  count(database: number): number {
    const hasExpired = this.catalog.expiring(database) > 0;
    return hasExpired ? this.all(database).length : this.catalog.count(database);
  }

  expiring(database: number): number {
    return this.catalog.expiring(database);
  }

  /** Returns all keys at once, because a place in this order is no number. */
  scan(database: number): ScanPage {
    return { cursor: 0n, keys: this.all(database) };
  }

  random(database: number): Buffer | null {
    const keys = this.all(database);
    return keys[this.keyspace.random(keys.length)] ?? null;
  }
}
