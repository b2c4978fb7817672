/**
 * Reads keys for indexing and for queries. These reads count neither as accesses
 * nor as hits or misses, and cause no keyspace events.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { ScanPage } from "../../state/keyspace/api.ts";
import { type Budget, price } from "../../state/keyspace/budget.ts";
import type { FieldVisitor, HashView } from "../../state/keyspace/collections.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { unreadable } from "../../state/keyspace/removal.ts";
import { flag, physicalBytes } from "../../state/keyspace/resident/entries.ts";
import {
  hasPages,
  typeHash,
  typeJson,
  visibleType,
} from "../../state/keyspace/resident/resident.ts";
import type { DocumentReader, StoredDocument } from "../../state/search/documents/document.ts";
import type { Store } from "../../storage/store/store.ts";
import type { NodeKeyCatalog } from "../records/key-catalog.ts";
import { NamedRecords } from "../records/named-records.ts";
import type { RecordLoader } from "../records/record-loader.ts";

export interface StoredDocumentsDeps {
  readonly databases: Databases;
  readonly store: Pick<Store, "fetcher" | "isCold">;
  readonly recordLoader: RecordLoader;
  readonly catalog: Pick<NodeKeyCatalog, "scan">;
  readonly machine: { readonly timeMs: number };
}

/** Maximum number of keys that one `prefetch` looks up. */
const prefetchedMax = 10_000;

/** Number of fields among which `nextFieldExpiry` searches. */
const searchedFieldsMax = 4096;
/** How soon a larger hash is examined again. */
const recheckMs = 100;

/**
 * The next expiry in a hash that still contains an expired field, or 0 if there is none. A log
 * entry soon removes that field, after which `firstExpireAt` has the answer again.
 */
function nextFieldExpiry(hash: HashView, nowMs: number): number {
  if (hash.length > searchedFieldsMax) return nowMs + recheckMs;
  let next = 0;
  const visit: FieldVisitor = (_names, _from, _to, _values, _start, _end, expireAt = 0) => {
    if (expireAt !== 0) next = Math.min(next || Infinity, expireAt);
  };
  hash.visit(0, hash.length, visit, () => false);
  return next;
}

export class StoredDocuments implements DocumentReader {
  /** The latest expiry that a read has seen take effect, in ms since 1970. */
  expiredThroughMs = 0;
  /** True during indexing, which must not displace the records that clients are using. */
  bypassesCache = false;
  private readonly deps: StoredDocumentsDeps;
  private readonly named: NamedRecords;

  constructor(deps: StoredDocumentsDeps) {
    this.deps = deps;
    this.named = new NamedRecords(deps.databases, deps.recordLoader, deps.store.fetcher);
  }

  get budget(): Budget {
    return this.deps.databases.budget;
  }

  read<Result>(key: Buffer, type: "HASH" | "JSON", use: (document: StoredDocument) => Result) {
    const { ids, resident, nowMs } = this.deps.databases;
    return this.withEntry(ids[0], key, type === "HASH" ? typeHash : typeJson, (id) => {
      const expireAt = resident.entries.expireAt(id);
      if (expireAt === 0 || expireAt > nowMs) return this.open(id, key, type, use);
      this.expiredThroughMs = Math.max(this.expiredThroughMs, expireAt);
      return null;
    });
  }

  /** Calls `use` with a key's entry, even if it has expired. @returns null for another type. */
  withEntry<Result>(keyspace: number, key: Buffer, type: number, use: (id: number) => Result) {
    const { databases } = this.deps;
    const { resident } = databases;
    const { entries } = resident;
    const countBefore = entries.count;
    databases.execution.ignoreLookups();
    const id = resident.lookup(keyspace, key, 0, key.length, 0);
    if (id === 0) return null;
    const wasLoaded = entries.count > countBefore;
    try {
      return visibleType(entries.flags(id) & flag.type) === type ? use(id) : null;
    } finally {
      databases.collections.reset();
      // A query keeps what it has loaded, unless it reads more than fits into the cache.
      const isKept = !this.bypassesCache && !resident.isOverfull;
      if (wasLoaded && !isKept && !hasPages(entries, id)) entries.remove(id);
    }
  }

  private open<Result>(
    id: number,
    key: Buffer,
    type: "HASH" | "JSON",
    use: (document: StoredDocument) => Result,
  ): Result | null {
    const { databases } = this.deps;
    const { entries } = databases.resident;
    const db = databases.database(0);
    const modified = { index: entries.index(id), ordinal: entries.ordinal(id) };
    let expiresAt = entries.expireAt(id);
    if (type === "JSON") return use({ content: db.getJson(key) as Buffer, modified, expiresAt });
    const hash = db.hash(key);
    let fieldsAt = hash.firstExpireAt;
    if (fieldsAt !== 0 && fieldsAt <= databases.nowMs) {
      this.expiredThroughMs = Math.max(this.expiredThroughMs, databases.nowMs);
      fieldsAt = nextFieldExpiry(hash, databases.nowMs);
    }
    if (fieldsAt !== 0) expiresAt = Math.min(expiresAt || Infinity, fieldsAt);
    return hash.length === 0 ? null : use({ content: hash, modified, expiresAt });
  }

  prefetch(keys: Iterable<Buffer>, database = 0): void {
    const { databases, store } = this.deps;
    if (databases.resident.holds === "all" || !store.isCold) return;
    for (const key of Iterator.from(keys).take(prefetchedMax)) {
      this.budget.pay(price.key);
      this.named.ofKey(database, key);
    }
    this.requireFetched();
  }

  /**
   * Returns the next keys of a pass over the database. It includes the keys that have expired since
   * the last log entry, because the clock may still be set back.
   * @returns also the physical keys of the corrupted records, whose names are unknown.
   * @throws STORE_RECORD_COLD if the step must be repeated after a fetch from the disk.
   */
  scan(
    database: number,
    cursor: bigint,
    count: number,
  ): ScanPage & { readonly skipped: readonly string[] } {
    const { databases, catalog, machine } = this.deps;
    const skipped: string[] = [];
    const skip = (physical: Buffer) => skipped.push(physical.toString("latin1", 0, physicalBytes));
    const scan = (): ScanPage => catalog.scan(database, cursor, count, false, false, skip);
    const page = databases.execution.inspect(machine.timeMs, scan);
    this.requireFetched();
    return { ...page, skipped };
  }

  /**
   * Reads a record that `scan` has skipped.
   * @returns a copy of its key, or null if it no longer exists.
   * @throws STORE_RECORD_COLD.
   */
  keyOfSkipped(physical: string): Buffer | "corrupted" | null {
    try {
      const root = this.deps.recordLoader.loadPhysical(Buffer.from(physical, "latin1"), 0);
      return root && Buffer.from(root.buffer.subarray(root.keyStart, root.valueStart));
    } catch (error) {
      if (isStrongroomError(error, ...unreadable)) return "corrupted";
      throw error;
    }
  }

  /** Stops an attempt that the engine is going to discard, before it has any further effect. */
  private requireFetched(): void {
    if (this.deps.store.fetcher.missedBytes > 0) throw new StrongroomError("STORE_RECORD_COLD");
  }
}
