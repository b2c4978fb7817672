/**
 * Finds keys in memory for the key catalog. A name from memory needs no decryption, and a count
 * from memory needs no keyed hashes.
 * @module
 */
import { detachBuffer, getU32 } from "../../base/bytes.ts";
import {
  type EntryTable,
  flag,
  pageBit,
  physicalBytes,
} from "../../state/keyspace/resident/entries.ts";
import { resized } from "../../state/keyspace/resident/hash-table.ts";

/** Number of ids in one bucket of the table. */
const ways = 4;
/**
 * Number of entries added to the table on each failed search. This is cheaper than one decryption.
 */
const stepEntries = 64;
/**
 * A step ends after this many keys that are already in the table, or do not fit. Otherwise a scan
 * of keys on disk would spend most of its time on cache misses in a table that is complete.
 */
const uselessEntriesMax = 2;
/** Number of ids in one page of memory. */
const pageIds = 1024;

/** Number of keys in each keyspace, and of those with an expiry. Expired keys are included. */
export function countKeys(entries: EntryTable): Map<number, { keys: number; expires: number }> {
  const counts = new Map<number, { keys: number; expires: number }>();
  let last = 0;
  let count = { keys: 0, expires: 0 };
  for (let id = entries.top; id > 0; id--) {
    const keyspace = entries.keyspace(id);
    const flags = entries.flags(id);
    if (flags === 0 || (flags & flag.deleted) !== 0 || keyspace >= pageBit) continue;
    if (keyspace !== last) count = counts.get(keyspace) ?? { keys: 0, expires: 0 };
    last = keyspace;
    if (count.keys++ === 0) counts.set(keyspace, count);
    if (entries.expireAt(id) !== 0) count.expires++;
  }
  return counts;
}

export function isAlive(entries: EntryTable, id: number, nowMs: number): boolean {
  const expireAt = entries.expireAt(id);
  return (entries.flags(id) & flag.deleted) === 0 && (expireAt === 0 || expireAt > nowMs);
}

/** Receives a key's name, which is valid only during the call, and its expiry or 0. */
export type NameVisitor = (buffer: Buffer, start: number, end: number, expireAt: number) => void;

/** Visits the unexpired keys of a keyspace, among the entries from `first` to `last`. */
export function eachName(
  entries: EntryTable,
  keyspace: number,
  nowMs: number,
  visit: NameVisitor,
  first = 1,
  last = entries.top,
): void {
  for (let id = first; id <= last; id++) {
    if (entries.keyspace(id) !== keyspace || entries.flags(id) === 0) continue;
    if (!isAlive(entries, id, nowMs)) continue;
    const at = entries.keyAt(id);
    visit(entries.buffer(id), at, at + entries.keyLength(id), entries.expireAt(id));
  }
}

const isHashed = (entries: EntryTable, id: number): boolean =>
  id <= entries.top && (entries.flags(id) & flag.physical) !== 0;

/** False for an id that is unused or has been reused for another key. */
function hasPhysical(entries: EntryTable, id: number, physical: Buffer): boolean {
  if (!isHashed(entries, id)) return false;
  const buffer = entries.buffer(id);
  const at = entries.physicalAt(id);
  for (let n = 0; n < physicalBytes; n++) if (buffer[at + n] !== physical[n]) return false;
  return true;
}

/**
 * Finds entries by their physical keys. Writes do not maintain the table. Instead, searches fill it
 * and verify each id that they find. It uses 8 to 16 bytes per entry after the first SCAN.
 */
export class EntriesByPhysical {
  private ids = new Int32Array(ways);
  /** The most recently added entry. */
  private last = 0;
  /**
   * Number of ids whose memory has been written to. Searches touch one page each before they use a
   * new table, because random writes would make the kernel provide all of it during one command.
   */
  private touched = 0;

  /** Frees the table if it is much larger than the cache needs. */
  trim(entries: EntryTable): void {
    if (this.ids.length > Math.max(pageIds, 6 * entries.top)) this.replace(ways);
  }

  private replace(length: number): void {
    detachBuffer(this.ids);
    this.ids = new Int32Array(length);
    this.touched = 0;
  }

  /** @returns 0 if the key is not in memory, or not in the table yet. */
  find(entries: EntryTable, physical: Buffer): number {
    if (this.ids.length < 2 * entries.top) this.replace(2 ** Math.ceil(Math.log2(2 * entries.top)));
    if (this.touched < this.ids.length) {
      this.ids[this.touched] = 0;
      this.touched += pageIds;
      return 0;
    }
    const bucket = this.bucketOf(physical, 0);
    for (let at = bucket; at < bucket + ways; at++)
      if (hasPhysical(entries, this.ids[at], physical)) return this.ids[at];
    let useless = 0;
    for (let left = Math.min(stepEntries, entries.top); left > 0; left--) {
      this.last = (this.last % entries.top) + 1;
      const home = this.homeOf(entries, this.last);
      if (home >= 0 && !this.enter(entries, this.last, home) && ++useless === uselessEntriesMax)
        break;
    }
    return 0;
  }

  /** The buckets are in the order of a scan, which therefore reads the table sequentially. */
  private bucketOf(buffer: Buffer, at: number): number {
    return ((getU32(buffer, at) / 2 ** 32) * this.ids.length) & -ways;
  }

  /** Returns an entry's bucket, or -1 if the entry is not a key or has no physical key yet. */
  private homeOf(entries: EntryTable, id: number): number {
    if (!isHashed(entries, id) || entries.keyspace(id) >= pageBit) return -1;
    return this.bucketOf(entries.buffer(id), entries.physicalAt(id));
  }

  /** Uses a free or stale slot. @returns false if there is none, or if the entry has one. */
  private enter(entries: EntryTable, id: number, bucket: number): boolean {
    const { ids } = this;
    for (let at = bucket; at < bucket + ways; at++) if (ids[at] === id) return false;
    for (let at = bucket; at < bucket + ways; at++)
      if (this.homeOf(entries, ids[at]) !== bucket) {
        ids[at] = id;
        return true;
      }
    return false;
  }
}

/**
 * Finds the entries that were added to it by their physical keys. Unlike `EntriesByPhysical`, it
 * never omits one. Its slots are those of hash-table.ts.
 */
export class MarkedEntries {
  private slots: Int32Array = new Int32Array(4);
  private count = 0;

  clear(): void {
    detachBuffer(this.slots);
    this.slots = new Int32Array(4);
    this.count = 0;
  }

  add(entries: EntryTable, id: number): void {
    if (this.count * 4 >= this.slots.length) this.slots = resized(this.slots, this.count * 8);
    const { slots } = this;
    const hash = entries.buffer(id).readInt32LE(entries.physicalAt(id));
    let at = this.homeOf(hash);
    for (; slots[at + 1] !== 0; at = (at + 2) & (slots.length - 1))
      if (slots[at] === hash && slots[at + 1] === id) return;
    slots[at] = hash;
    slots[at + 1] = id;
    this.count++;
  }

  /** @returns 0 if there is no such entry. */
  find(entries: EntryTable, physical: Buffer): number {
    const { slots } = this;
    const hash = physical.readInt32LE(0);
    for (let at = this.homeOf(hash); slots[at + 1] !== 0; at = (at + 2) & (slots.length - 1))
      if (slots[at] === hash && hasPhysical(entries, slots[at + 1], physical)) return slots[at + 1];
    return 0;
  }

  private homeOf(hash: number): number {
    return (hash >>> 5) & (this.slots.length - 2);
  }
}
