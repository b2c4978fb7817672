/**
 * Measures the data that `maxmemory` limits: the bytes that the newest records of all keys and
 * pages occupy in the store and its index, or will occupy after the next flush. That is also about
 * the memory which they need if all of them are in the cache.
 * @module
 */
import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import { indexedRecordBytes, sealedPutOverhead } from "../../formats/codec/record.ts";
import { rootHeaderBytes } from "../../formats/codec/root.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { flag, keyspaceOf } from "../../state/keyspace/resident/entries.ts";
import { isAmong } from "../../state/keyspace/resident/eviction.ts";
import type { Store } from "../../storage/store/store.ts";

/** Per-record overhead in bytes, excluding the name and the value. */
const recordBytes = sealedPutOverhead + rootHeaderBytes + indexedRecordBytes;

/**
 * Looking up an entry's old record requires a keyed hash, which is slow. If there are more
 * unflushed entries than this, a sample shows how many stored bytes they replace.
 */
const samplesMax = { estimate: 4096, measure: 32_768 } as const;
export const goldenStep = (Math.sqrt(5) - 1) / 2;

export interface DataSizeDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly keys: PhysicalKeys;
  /** `flushing` returns the ids of the entries in the current flush. */
  readonly flusher: { readonly flushing: Int32Array };
}

export class DataSize {
  /** The highest value that `measure` has returned. */
  peakBytes = 0;
  /**
   * The unflushed keys and pages at the last `measure`: their number, how many have an expiry, and
   * their size.
   */
  unflushed = { all: 0, volatile: 0, bytes: 0 };
  /** The last result of `measure`, minus the evictions since then. */
  measuredBytes = 0;
  /** True if the sizes may be too low, because of estimates for victims or deleted collections. */
  isEstimate = false;
  private readonly deps: DataSizeDeps;
  /** `measuredBytes` minus the resident set's `dirtiedBytes` at the last `measure`. */
  private baseBytes = Number.POSITIVE_INFINITY;

  constructor(deps: DataSizeDeps) {
    this.deps = deps;
  }

  /**
   * An upper bound, computed in constant time, which counts each change since `measure` as new
   * data.
   */
  get bytesMax(): number {
    return this.baseBytes + this.deps.databases.resident.dirtiedBytes;
  }

  /** Treats keys that have been proposed for eviction as deleted until the next `measure`. */
  evicting(bytes: number): void {
    this.isEstimate ||= bytes > 0;
    this.measuredBytes -= bytes;
    this.baseBytes -= bytes;
  }

  private get unflushedCount(): number {
    const { databases, flusher } = this.deps;
    return databases.resident.dirty.length + flusher.flushing.length;
  }

  /** Used by INFO. It takes a smaller sample than `measure`. */
  estimate(): number {
    if (this.unflushedCount <= samplesMax.estimate) return this.measure();
    const { bytes } = this.sum(samplesMax.estimate);
    this.peakBytes = Math.max(this.peakBytes, bytes);
    return bytes;
  }

  /** Costs a keyed hash and a lookup for each sampled entry. */
  measure(): number {
    const { dropped, dirtiedBytes } = this.deps.databases.resident;
    const { bytes, unflushed } = this.sum(samplesMax.measure);
    this.unflushed = unflushed;
    this.measuredBytes = bytes;
    this.isEstimate = dropped.bytes > 0;
    this.baseBytes = bytes - dirtiedBytes;
    this.peakBytes = Math.max(this.peakBytes, bytes);
    return bytes;
  }

  /** @param samples - About this many unflushed entries are looked up in the store. */
  private sum(samples: number): { bytes: number; unflushed: DataSize["unflushed"] } {
    const { databases, store, flusher } = this.deps;
    const { entries, dirty, dropped } = databases.resident;
    const unflushed = { all: 0, volatile: 0, bytes: 0 };
    const share = Math.min(1, samples / this.unflushedCount);
    let stored = 0;
    let replaced = 0;
    let place = 0;
    const add = (id: number): void => {
      if (!isAmong(databases.ids, keyspaceOf(entries.keyspace(id)))) return;
      if (entries.expireAt(id) !== 0) unflushed.volatile++;
      // Stepping by the golden ratio samples evenly, even if the writes follow a pattern.
      place += place < 1 - goldenStep ? goldenStep : goldenStep - 1;
      if (share === 1 || place < share) replaced += this.storedBytesOf(id);
      if ((entries.flags(id) & flag.deleted) !== 0) return;
      unflushed.all++;
      unflushed.bytes += recordBytes + entries.keyLength(id) + entries.valueLength(id);
    };
    for (const keyspace of databases.ids) stored += store.bytesOf(keyspace);
    for (const id of dirty.view) add(id);
    for (const id of flusher.flushing) {
      const flags = entries.flags(id);
      if ((flags & flag.dirty) === 0 && (flags & (flag.frozen | flag.flushing)) !== 0) add(id);
    }
    const kept = stored - Math.min(stored, Math.round(replaced / share));
    return { bytes: Math.max(0, kept + unflushed.bytes - dropped.bytes), unflushed };
  }

  /** The size of an entry's record in the store, or 0 if there is none. */
  private storedBytesOf(id: number): number {
    const { databases, store, keys } = this.deps;
    const { entries } = databases.resident;
    const flags = entries.flags(id);
    const buffer = entries.buffer(id);
    const at = entries.physicalAt(id);
    if ((flags & flag.physical) === 0) {
      const keyAt = entries.keyAt(id);
      keys.root(entries.keyspace(id), buffer, keyAt, keyAt + entries.keyLength(id), buffer, at);
      entries.setFlags(id, flags | flag.physical);
    }
    return store.lengthOf(buffer, at);
  }
}
