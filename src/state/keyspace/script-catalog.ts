/**
 * The keys of the databases for scripts in log entries: DBSIZE, KEYS, SCAN and RANDOMKEY. They see
 * exactly the keys that exist at the entry's time, in pages that are the same on each replica. The
 * node's own catalog ends a page after a number of slots, and leaves out corrupted records.
 * @module
 */

import type { Features } from "../../base/feature-level.ts";
import { stepNamesBytes } from "../../base/long-names.ts";
import type { KeyCatalog, Keyspace, ScanPage } from "./api.ts";
import { commandPrice, keyOverheadBytes } from "./budget.ts";

/** Maximum number of keys that are read before they are charged. */
const stepKeys = 1000;
const cursorEnd = 2 ** 32;
/** Number of candidate keys from which RANDOMKEY chooses. */
const randomKeys = 8;

type Owner = Pick<Keyspace, "random" | "budget"> & Features;

export class ScriptCatalog implements KeyCatalog {
  /**
   * Number of records in the index of the node that proposed the script. The size differs between
   * nodes.
   */
  indexRecords = 0;
  private readonly catalog: KeyCatalog;
  private readonly keyspace: Owner;

  constructor(catalog: KeyCatalog, keyspace: Owner) {
    this.catalog = catalog;
    this.keyspace = keyspace;
  }

  private get pageBytesMax(): number {
    return this.keyspace.has("bounded-names") ? stepNamesBytes : Number.POSITIVE_INFINITY;
  }

  /** Charges for a share of one pass over the index, and over the keys that the entry has added. */
  private payForPass(share = 1): void {
    const { budget } = this.keyspace;
    const records = this.indexRecords + budget.changed / keyOverheadBytes;
    budget.pay(Math.ceil(records * commandPrice.scannedRecord * share));
  }

  /** The cost is the same whether or not this node still has expired keys. */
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

  scan(database: number, cursor: bigint, count: number): ScanPage {
    const keys: Buffer[] = [];
    let next = cursor;
    let bytes = 0;
    do {
      const page = this.step(database, next, Math.min(stepKeys, count - keys.length));
      keys.push(...page.keys);
      for (const key of page.keys) bytes += key.length;
      next = page.cursor;
    } while (next !== 0n && keys.length < count && bytes < this.pageBytesMax);
    return { cursor: next, keys };
  }

  step(database: number, cursor: bigint, count: number): ScanPage {
    const { budget } = this.keyspace;
    budget.pay(commandPrice.scanStep);
    const page = this.catalog.step(database, cursor, count, this.pageBytesMax);
    const end = page.cursor === 0n ? cursorEnd : Number(page.cursor);
    this.payForPass(Math.max(0, end - Number(cursor)) / cursorEnd);
    for (const key of page.keys) budget.pay(commandPrice.scannedKey + key.length);
    return page;
  }

  /**
   * Picks one of several keys that follow a random position, to compensate for the uneven gaps
   * between keys.
   */
  random(database: number): Buffer | null {
    const { keys } = this.step(database, BigInt(this.keyspace.random(cursorEnd)), randomKeys);
    if (keys.length < randomKeys) keys.push(...this.step(database, 0n, randomKeys).keys);
    return keys[this.keyspace.random(keys.length)] ?? null;
  }
}
