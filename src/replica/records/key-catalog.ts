/**
 * Lists the keys of the databases, resident or not, for DBSIZE, SCAN and RANDOMKEY. The store's
 * index contains only flushed keys. The catalog marks unflushed keys in the index when a command
 * needs them, so that writes pay nothing for it. Results are local to this node and never part of a
 * log entry.
 * @module
 */

import { copyBytes } from "../../base/bytes.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { shortNameBytesMax, stepNamesBytes } from "../../base/long-names.ts";
import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import type { KeyCatalog, ScanPage } from "../../state/keyspace/api.ts";
import type { MemberVisitor } from "../../state/keyspace/collections.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { flag, pinned } from "../../state/keyspace/resident/entries.ts";
import { expirySecondsMax } from "../../state/keyspace/resident/ports.ts";
import type { Store, VisitRoot } from "../../storage/store/store.ts";
import type { ListingStep, Losses } from "./losses.ts";
import type { RecordLoader } from "./record-loader.ts";
import {
  countKeys,
  EntriesByPhysical,
  eachName,
  isAlive,
  MarkedEntries,
  type NameVisitor,
} from "./resident-keys.ts";

/** Maximum number of attempts that RANDOMKEY makes to find an unexpired key, as in Redis. */
const randomAttempts = 100;
/** The average number of keys that the store passes to draw one. */
const keysPerDraw = 4.5;

/** The cost of reading a key's record, of one scan step, and of one index slot. */
const nameUnits = 150;
const stepUnits = 20_000;
const slotUnits = 2;
/** Number of entries that can be counted in the time that one keyed hash takes. */
const entriesPerMark = 64;
/** The same for a lookup in the index. */
const entriesPerLookup = 8;
/** Counting this many entries takes a few milliseconds. */
const quickCountEntries = 1 << 20;
/** Number of entries that `markSome` marks. */
const stepMarks = 8192;
/** Keys that one step of `unexpired` visits. */
const stepKeys = 10_000;
/** The longest record that a scan keeps in the cache. This bounds the memory of one page. */
const keptBytesMax = 8192;

/** `flushing` returns the ids of the entries in the current flush. */
type Flushing = { readonly flushing: Int32Array };

interface DirectoryDeps {
  readonly store: Store;
  readonly recordLoader: RecordLoader;
  readonly keys: PhysicalKeys;
  /** Absent where no client lists keys. */
  readonly losses?: Losses;
}

export class NodeKeyCatalog implements KeyCatalog {
  private readonly deps: DirectoryDeps;
  private databases: Databases | null = null;
  private flusher: Flushing | null = null;
  /** Unflushed entries that are marked in the index, by physical key. */
  private readonly marks = new MarkedEntries();
  private readonly inMemory = new EntriesByPhysical();
  /** The expiry of the key whose name was returned last. */
  private expireAt = 0;

  constructor(deps: DirectoryDeps) {
    this.deps = deps;
  }

  /**
   * Called once after construction, because the databases, the flusher and the catalog depend on
   * each other.
   */
  attach(databases: Databases, flusher: Flushing): void {
    this.databases = databases;
    this.flusher = flusher;
  }

  protected get data(): Databases {
    return this.databases as Databases;
  }

  private get flushing(): Int32Array {
    return (this.flusher as Flushing).flushing;
  }

  /**
   * Charges for a local read. A script in the log is instead charged amounts that are the same on
   * all replicas.
   */
  private charge(units: number): void {
    if (!this.data.execution.isScripted) this.data.budget.charge(units);
  }

  /** Number of keys and pages in the index, including those that the next flush will add. */
  get indexRecords(): number {
    return this.deps.store.indexRecords + this.unflushed;
  }

  /** Marks all unflushed entries in the index. */
  private resolve(): void {
    this.charge(this.unflushed * slotUnits);
    this.markSome(Number.POSITIVE_INFINITY);
  }

  /** Marks up to `countMax` unflushed entries. @returns true if there are more. */
  markSome(countMax = stepMarks): boolean {
    let left = countMax;
    for (const ids of [this.flushing, this.data.resident.dirty.view])
      for (let at = 0; at < ids.length; at++) {
        if (!this.needsMark(ids[at])) continue;
        if (left-- === 0) return true;
        this.mark(ids[at]);
      }
    return false;
  }

  private get unflushed(): number {
    return this.flushing.length + this.data.resident.dirty.length;
  }

  private get unmarked(): number {
    let count = 0;
    for (const ids of [this.flushing, this.data.resident.dirty.view])
      for (let at = 0; at < ids.length; at++) if (this.needsMark(ids[at])) count++;
    return count;
  }

  /** True if a read should wait for several calls of `markSome`, instead of marking all at once. */
  isBehind(need: "counts" | "names"): boolean {
    const { holds, entries } = this.data.resident;
    if (need === "counts" && holds === "all" && entries.top <= quickCountEntries) return false;
    return this.unflushed > stepMarks && this.unmarked > stepMarks;
  }

  private needsMark(id: number): boolean {
    const { entries } = this.data.resident;
    const flags = entries.flags(id);
    const counted = (flags & flag.deleted) === 0 ? flag.countedPresent : flag.countedDeleted;
    if ((flags & counted) !== 0 || (flags & pinned) === 0) return false;
    return this.data.isLive(entries.keyspace(id));
  }

  private mark(id: number): void {
    const { entries } = this.data.resident;
    const flags = entries.flags(id);
    const exists = (flags & flag.deleted) === 0;
    const keyspace = entries.keyspace(id);
    const at = entries.physicalAt(id);
    const buffer = entries.buffer(id);
    if ((flags & flag.physical) === 0) {
      const keyAt = entries.keyAt(id);
      const end = keyAt + entries.keyLength(id);
      this.deps.keys.root(keyspace, buffer, keyAt, end, buffer, at);
    }
    const others = flags & ~(flag.countedPresent | flag.countedDeleted);
    entries.setFlags(
      id,
      others | flag.physical | (exists ? flag.countedPresent : flag.countedDeleted),
    );
    this.deps.store.markPending(buffer, at, keyspace, exists);
    if (exists) this.marks.add(entries, id);
  }

  /** Called after a flush, when the index contains the flushed keys and the marks are obsolete. */
  flushed(): void {
    this.marks.clear();
    const { entries, dirty } = this.data.resident;
    for (const id of dirty.view)
      entries.setFlags(id, entries.flags(id) & ~(flag.countedPresent | flag.countedDeleted));
  }

  /** Frees memory if the cache has shrunk. */
  trim(): void {
    this.inMemory.trim(this.data.resident.entries);
  }

  /** The counts by keyspace, or null if some records are only on disk or if marking is faster. */
  private countInMemory(): ReturnType<typeof countKeys> | null {
    const { holds, entries } = this.data.resident;
    if (holds !== "all") return null;
    if (entries.top > this.unmarked * entriesPerMark + this.unflushed * entriesPerLookup)
      return null;
    this.charge(entries.top * slotUnits);
    return countKeys(entries);
  }

  count(database: number): number {
    const counts = this.countInMemory();
    if (counts !== null) return counts.get(this.data.ids[database])?.keys ?? 0;
    this.resolve();
    return this.deps.store.count(this.data.ids[database]);
  }

  /** Reads only records that expire in the current second. */
  unexpired(database: number): number {
    if (this.expiring(database) === 0) return this.count(database);
    const keyspace = this.data.ids[database];
    let count = 0;
    const visit = (physical: Buffer): void => {
      if (this.isAliveByIndex(physical) ?? this.nameOf(keyspace, physical) !== null) count++;
    };
    let cursor = 0n;
    do cursor = this.deps.store.scan(keyspace, cursor, stepKeys, visit);
    while (cursor !== 0n);
    return count;
  }

  /** Whether a key that a scan has visited is unexpired, or null if the index is inconclusive. */
  private isAliveByIndex(physical: Buffer): boolean | null {
    if (this.marks.find(this.data.resident.entries, physical) !== 0) return null;
    const { nowMs } = this.data;
    const seconds = this.deps.store.expiryOf(physical, 0);
    if (seconds < 0) return null;
    const { horizonMs } = this.data.resident.execution;
    if (seconds === 0 || (seconds - 1) * 1000 >= Math.max(nowMs, horizonMs)) return true;
    return seconds * 1000 <= nowMs && seconds < expirySecondsMax ? false : null;
  }

  /**
   * Returns `count` and `expiring` for each non-empty database, marking the unflushed entries only
   * once.
   */
  totals(): { db: number; keys: number; expires: number }[] {
    const counts = this.countInMemory();
    if (counts === null) this.resolve();
    const { ids, databaseCount } = this.data;
    return Array.from(ids.subarray(0, databaseCount)).flatMap((keyspace, db) => {
      const count = counts?.get(keyspace);
      if (counts !== null) return count === undefined ? [] : [{ db, ...count }];
      const keys = this.deps.store.count(keyspace);
      return keys === 0 ? [] : [{ db, keys, expires: this.expiringIn(keyspace) }];
    });
  }

  expiring(database: number): number {
    this.resolve();
    return this.expiringIn(this.data.ids[database]);
  }

  private expiringIn(keyspace: number): number {
    let count = this.deps.store.expiring(keyspace);
    // Correct the index's count for unflushed entries.
    const { entries, dirty } = this.data.resident;
    // An entry that changed after the freeze is in both lists. Count it once.
    for (const id of this.flushing)
      if ((entries.flags(id) & flag.dirty) === 0) count += this.expiringMore(keyspace, id);
    for (const id of dirty.view) count += this.expiringMore(keyspace, id);
    return count;
  }

  /** The correction for one unflushed entry: 1, 0 or -1. */
  private expiringMore(keyspace: number, id: number): number {
    const { entries } = this.data.resident;
    if (entries.keyspace(id) !== keyspace) return 0;
    const flags = entries.flags(id);
    if ((flags & (flag.dirty | flag.frozen | flag.flushing)) === 0) return 0;
    const { store } = this.deps;
    const known =
      store.expiring(keyspace) > 0 && store.expires(entries.buffer(id), entries.physicalAt(id));
    const expires = entries.expireAt(id) !== 0 && (flags & flag.deleted) === 0;
    return Number(expires) - Number(known);
  }

  /** @param skipped - Receives the physical key of each corrupted record that is left out. */
  scan(
    database: number,
    cursor: bigint,
    count: number,
    isStrict = false,
    keeps = false,
    skipped?: (physical: Buffer) => void,
  ): ScanPage {
    this.resolve();
    const keys: Buffer[] = [];
    const keyspace = this.data.ids[database];
    const { indexRecords } = this.deps.store;
    this.charge(Math.min(indexRecords, stepUnits + 8 * count) * slotUnits);
    let bytes = 0;
    let last = -1;
    let end = 0;
    const next = this.scanStore(keyspace, cursor, count, (physical) => {
      const place = physical.readUInt32BE(0);
      // Keys with the same cursor must be returned together.
      if (end === 0 && bytes >= stepNamesBytes && place !== last) end = place;
      if (end !== 0) return;
      last = place;
      if (isStrict && this.isAliveByIndex(physical) === false) return;
      const name = this.readableName(keyspace, physical, isStrict, skipped, keeps);
      this.charge(nameUnits + (name?.length ?? 0) / 2);
      if (name === null) return;
      keys.push(name);
      bytes += name.length;
    });
    return { cursor: end === 0 ? next : BigInt(end), keys };
  }

  checkedScan(database: number, cursor: bigint, count: number): ScanPage {
    let keys: Buffer[] = [];
    const next = this.checking(cursor, (position, skipped) => {
      const page = this.scan(database, position, count, false, false, skipped);
      keys = page.keys;
      return page.cursor;
    });
    return { cursor: next, keys };
  }

  /** See `Losses.step`. */
  private checking(cursor: bigint, step: ListingStep): bigint {
    const { losses } = this.deps;
    if (losses === undefined) return step(cursor, () => {});
    // A key that has expired is not missing.
    return losses.step(cursor, step, (physical) => this.isAliveByIndex(physical) !== false);
  }

  /**
   * Like `scan`, for a keyspace, and with the expiries.
   * @param isChecked - Behave like `checkedScan`.
   * @returns the next cursor.
   */
  scanNames(
    keyspace: number,
    cursor: bigint,
    count: number,
    visit: NameVisitor,
    isChecked = false,
  ): bigint {
    this.resolve();
    const step: ListingStep = (position, skipped) =>
      this.scanStore(keyspace, position, count, (physical) => {
        const name = this.readableName(keyspace, physical, false, skipped);
        if (name !== null) visit(name, 0, name.length, this.expireAt);
      });
    return isChecked ? this.checking(cursor, step) : step(cursor, () => {});
  }

  /** The average number of records that `random` passes to draw one key. */
  recordsPerDraw(database: number): number {
    const count = this.deps.store.count(this.data.ids[database]);
    return this.indexRecords * Math.min(1, keysPerDraw / count);
  }

  eachInMemory(database: number, visit: MemberVisitor): boolean {
    const { resident, ids, nowMs } = this.data;
    if (resident.holds !== "all") return false;
    this.charge(resident.entries.top * slotUnits);
    eachName(resident.entries, ids[database], nowMs, (buffer, start, end, expireAt) => {
      this.charge(nameUnits + (end - start) / 2);
      resident.execution.checkDeadline(expireAt);
      visit(buffer, start, end);
    });
    return true;
  }

  /** Like `Store.scan`, but uses only the first 32 bits of its cursors. */
  private scanStore(keyspace: number, cursor: bigint, count: number, visit: VisitRoot): bigint {
    if (cursor >> 32n !== 0n) return 0n;
    return this.deps.store.scan(keyspace, cursor << 32n, count, visit) >> 32n;
  }

  step(database: number, cursor: bigint, count: number, bytesMax = Infinity): ScanPage {
    this.resolve();
    const keyspace = this.data.ids[database];
    const keys: Buffer[] = [];
    let last = -1;
    let end = 0;
    let bytes = 0;
    const visit = (physical: Buffer): void => {
      const place = physical.readUInt32BE(0);
      const isKnown = end === 0 && this.isAliveByIndex(physical);
      if (isKnown === false) return;
      const isBehind = (keys.length >= count || bytes >= bytesMax) && place !== last;
      const name = isBehind && isKnown ? undefined : this.nameOf(keyspace, physical);
      if (name === null) return;
      if (isBehind) end = place;
      else keys.push(name as Buffer);
      bytes += name?.length ?? 0;
      last = place;
    };
    let next = cursor;
    do next = this.scanStore(keyspace, next, Math.max(1, count + 1 - keys.length), visit);
    while (next !== 0n && end === 0);
    return { cursor: BigInt(end), keys };
  }

  random(database: number): Buffer | null {
    this.resolve();
    const keyspace = this.data.ids[database];
    // With few keys, each attempt searches much of the index.
    const attempts = Math.min(randomAttempts, this.deps.store.count(keyspace) * 4);
    for (let attempt = 0; attempt < attempts; attempt++) {
      this.charge(nameUnits + this.recordsPerDraw(database) * slotUnits);
      const draw = this.data.random(2 ** 32) / 2 ** 32;
      const physical = this.deps.store.random(keyspace, draw);
      if (physical === null) return null;
      const name = this.readableName(keyspace, physical);
      if (name !== null || this.deps.store.fetcher.missedBytes > 0) return name;
    }
    return null;
  }

  /**
   * Like `nameOf`, but also null for a corrupted record, so that a scan finds the other keys. The
   * same holds for a record that the store will fetch, together with those of the other keys.
   * @param isStrict - Throws for a corrupted record, even if its key is cached.
   */
  private readableName(
    keyspace: number,
    physical: Buffer,
    isStrict = false,
    skipped?: (physical: Buffer) => void,
    keeps = false,
  ): Buffer | null {
    const id = isStrict ? 0 : this.inMemory.find(this.data.resident.entries, physical);
    if (id !== 0) return this.liveName(id, this.data.nowMs);
    try {
      return this.nameOf(keyspace, physical, keeps);
    } catch (error) {
      const isNoted = isStrongroomError(error, "STORE_RECORD_COLD");
      if (isNoted && !this.deps.store.fetcher.isFull) return null;
      if (isStrict || !isStrongroomError(error, "STORE_RECORD_DAMAGED")) throw error;
      skipped?.(physical);
      return null;
    }
  }

  /** Returns a copy of the key's name, or null if the key was deleted or has expired. */
  private nameOf(keyspace: number, physical: Buffer, keeps = false): Buffer | null {
    const { resident, nowMs } = this.data;
    const { entries } = resident;
    const marked = this.marks.find(entries, physical);
    if (marked !== 0) return this.liveName(marked, nowMs);
    const root = this.deps.recordLoader.loadPhysical(physical, 0);
    if (root === null) return null;
    const { buffer, keyStart, valueStart } = root;
    const hash = entries.hashOf(keyspace, buffer, keyStart, valueStart);
    const id = entries.find(hash, keyspace, buffer, keyStart, valueStart);
    if (id !== 0) return this.liveName(id, nowMs);
    if (root.expireAt !== 0 && resident.hasPassed(root.expireAt, nowMs)) return null;
    if (keeps && root.valueEnd - keyStart <= keptBytesMax) resident.adopt(root);
    this.expireAt = root.expireAt;
    return copyOfName(buffer, keyStart, valueStart);
  }

  private liveName(id: number, nowMs: number): Buffer | null {
    const { entries, execution } = this.data.resident;
    if (!isAlive(entries, id, nowMs)) return null;
    this.expireAt = entries.expireAt(id);
    execution.checkDeadline(this.expireAt);
    const at = entries.keyAt(id);
    return copyOfName(entries.buffer(id), at, at + entries.keyLength(id));
  }
}

function copyOfName(buffer: Buffer, start: number, end: number): Buffer {
  if (end - start > shortNameBytesMax) {
    makeRoom(end - start);
    noteGarbage(end - start);
  }
  const name = Buffer.allocUnsafe(end - start);
  copyBytes(name, 0, buffer, start, end);
  return name;
}
