/**
 * The keys of the databases for scripts in log entries: DBSIZE, KEYS, SCAN and RANDOMKEY. They see
 * exactly the keys that exist at the entry's time, in the order of their names. The node's own
 * catalog has another order on each node, contains expired keys, and leaves out damaged records.
 * @module
 */

import type { KeyCatalog, Keyspace, ScanPage } from "./api.ts";
import { keyOverheadBytes } from "./budget.ts";

/** Keys that one step of the node's catalog visits. */
const stepKeys = 10_000;
/** Units for one key, whose record may have to be read and decrypted. */
const keyUnits = 1000;
/** Units to pass one record in the index. */
const recordUnits = 32;

export class ScriptCatalog implements KeyCatalog {
  /** Records in the index of the node that proposed the script. Each index has another size. */
  indexRecords = 0;
  private readonly catalog: KeyCatalog;
  private readonly keyspace: Pick<Keyspace, "random" | "budget">;

  constructor(catalog: KeyCatalog, keyspace: Pick<Keyspace, "random" | "budget">) {
    this.catalog = catalog;
    this.keyspace = keyspace;
  }

  /** Pays for one pass over the index, and over the keys that the log entry has added to it. */
  private payForPass(): void {
    const { budget } = this.keyspace;
    budget.pay((this.indexRecords + budget.changed / keyOverheadBytes) * recordUnits);
  }

  private all(database: number): Buffer[] {
    const { budget } = this.keyspace;
    this.payForPass();
    const keys: Buffer[] = [];
    let cursor = 0n;
    do {
      const page = this.catalog.scan(database, cursor, stepKeys, true);
      for (const key of page.keys) {
        budget.pay(keyUnits + key.length);
        keys.push(key);
      }
      cursor = page.cursor;
    } while (cursor !== 0n);
    return keys.sort(Buffer.compare);
  }

  /** The price is the same whether or not this node still has expired keys. */
  count(database: number): number {
    this.payForPass();
    return this.catalog.unexpired(database);
  }

  unexpired(database: number): number {
    return this.count(database);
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
