/**
 * Operations on many entries of the resident set in bulk. The native addon does them if it is
 * loaded; otherwise, and for entries that it skips, JavaScript handles the entries one by one.
 * Hazard: the addon changes the state of the entry table and the arena, so both implementations
 * must leave the same state.
 * @module
 */

import { prefetchKeysMax } from "../api.ts";
import { databasesMax } from "../encoding-limits.ts";
import type { EntryTable } from "./entries.ts";
import { KeyBatch } from "./key-batch.ts";
import type { EntriesNative } from "./ports.ts";

/** Maximum number of keys per cache prefetch. */
export const cachePrefetchKeysMax = prefetchKeysMax;
/** Maximum overhead of a record beyond its key and value: frame, header, envelope, root. */
export const recordOverheadBytes = 128;

/** Word offsets in the `evict` request. See native/src/keyspace/evict.c for their meaning. */
const evict = {
  hand: 0,
  steps: 1,
  limitHigh: 2,
  limitLow: 3,
  movable: 4,
  pages: 5,
  keyspaces: 6,
  words: 6 + databasesMax,
} as const;

export class BulkEntries {
  /** The keys that `cachePrefetchKeys` reads. */
  readonly named: KeyBatch;
  private readonly entries: EntryTable;
  readonly native: EntriesNative | null;
  private readonly eviction = new Int32Array(evict.words);

  /** @param native - If null, all operations are performed in JavaScript. */
  constructor(entries: EntryTable, native: EntriesNative | null) {
    this.entries = entries;
    this.native = native;
    this.named = new KeyBatch(entries.secret, cachePrefetchKeysMax);
  }

  /**
   * Loads the memory that lookups of the first `count` named keys will read into the CPU cache.
   * Prefetches overlap their memory stalls, whereas lookups would stall one after another. Also
   * computes the hashes of the keys.
   */
  cachePrefetchKeys(buffer: Buffer, count: number): void {
    const { native, named, entries } = this;
    if (native === null) {
      for (let n = 0; n < count; n++) named.hashHere(n, buffer);
      return;
    }
    const { words, pieces, generation } = entries.tables;
    native.cachePrefetchKeys(words, pieces, generation, buffer, named.of(count));
  }

  /**
   * Advances the clock hand from `hand` by up to `steps` entries and evicts. Stops when the entries
   * fit into `limit` bytes, or before an entry that the addon cannot remove.
   * @returns the number of steps left.
   */
  evict(hand: number, steps: number, limit: number, keyspaces: Uint32Array): number {
    const { native, eviction, entries } = this;
    eviction[evict.hand] = hand;
    eviction[evict.steps] = steps;
    eviction[evict.movable] = 0;
    eviction[evict.pages] = 0;
    if (native === null) return steps;
    const slots = limit - entries.arena.largeBytes;
    eviction[evict.limitHigh] = Math.floor(slots / 0x1_0000_0000);
    eviction[evict.limitLow] = slots;
    eviction.set(keyspaces, evict.keyspaces);
    const { words, pieces, generation } = entries.tables;
    native.evictMany(words, pieces, generation, eviction);
    return eviction[evict.steps];
  }

  /** Position of the hand after the last `evict`. */
  get hand(): number {
    return this.eviction[evict.hand];
  }

  /** True if the last `evict` visited an entry that is not pinned. */
  get movable(): boolean {
    return this.eviction[evict.movable] === 1;
  }

  /** True if the last `evict` evicted a page of a collection. */
  get evictedPages(): boolean {
    return this.eviction[evict.pages] === 1;
  }
}
