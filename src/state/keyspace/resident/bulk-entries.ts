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
import type { IdList } from "./idlist.ts";
import { KeyBatch } from "./key-batch.ts";
import type { EntriesNative } from "./ports.ts";

/** Maximum number of keys per cache prefetch. */
export const cachePrefetchKeysMax = prefetchKeysMax;
/** Maximum number of SETs applied in one call. */
export const setsMax = 256;
/** The addon applies SETs only in the first databases. */
const bulkDatabases = 16;
/** Maximum overhead of a record beyond its key and value: frame, header, envelope, root. */
export const recordOverheadBytes = 128;

/**
 * Word offsets in the request of `applySets`. native/src/keyspace/set_many.c documents the words.
 */
const set = {
  at: 0,
  end: 1,
  max: 2,
  code: 3,
  access: 4,
  ordinal: 5,
  indexHigh: 6,
  indexLow: 7,
  overhead: 8,
  secret: 9,
  dirty: 12,
  dirtyBytes: 13,
  sharedBytes: 14,
  keyspaces: 15,
  ids: 15 + bulkDatabases,
} as const;

/** Word offsets in the request of `evict`. native/src/keyspace/evict.c documents the words. */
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

/**
 * The commands of a batch that are still to be applied. `at` advances with each applied command.
 */
export interface CommandSpan {
  readonly buffer: Buffer;
  at: number;
  readonly end: number;
}

/** Log position and time of an entry. Every key that its commands change is stamped with them. */
interface LogPosition {
  readonly index: number;
  /** Position of the first command in the entry. */
  readonly ordinal: number;
  readonly nowMs: number;
}

export class BulkEntries {
  /** The keys that `cachePrefetchKeys` reads. */
  readonly named: KeyBatch;
  private readonly entries: EntryTable;
  private readonly native: EntriesNative | null;
  private readonly sets = new Int32Array(set.ids + setsMax);
  private readonly eviction = new Int32Array(evict.words);

  /** @param native - If null, JavaScript does everything. */
  constructor(entries: EntryTable, native: EntriesNative | null) {
    this.entries = entries;
    this.native = native;
    this.named = new KeyBatch(entries.secret, cachePrefetchKeysMax);
    const { seed, first, second } = entries.secret;
    this.sets.set([seed, first, second], set.secret);
    this.sets[set.overhead] = recordOverheadBytes;
  }

  /**
   * Loads the memory that lookups of the first `count` named keys will read into the CPU cache.
   * The prefetches wait for memory in parallel; lookups would wait one after the other. Also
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
   * Applies SETs without options from `run.at` on. Stops at a command that needs more memory for
   * the tables, or an entry that must be encoded first. Applies nothing without the addon.
   * @param code - Command code of SET.
   * @param max - Maximum number of SETs.
   * @returns the number of applied SETs. The getters below describe them until the next call.
   */
  applySets(
    run: CommandSpan,
    code: number,
    max: number,
    place: LogPosition,
    keyspaces: Uint32Array,
  ): number {
    const { native, sets } = this;
    if (native === null) return 0;
    sets[set.at] = run.at;
    sets[set.end] = run.end;
    sets[set.max] = Math.min(max, setsMax);
    sets[set.code] = code;
    sets[set.access] = place.nowMs / 1000;
    sets[set.ordinal] = place.ordinal;
    sets[set.indexHigh] = place.index / 0x1_0000_0000;
    sets[set.indexLow] = place.index;
    for (let n = 0; n < bulkDatabases; n++) sets[set.keyspaces + n] = keyspaces[n];
    const { words, pieces, generation } = this.entries.tables;
    const done = native.setMany(words, pieces, generation, run.buffer, sets);
    run.at = sets[set.at];
    return done;
  }

  /** Appends the ids that the last `applySets` made dirty. */
  takeDirty(dirty: IdList): void {
    const { sets } = this;
    dirty.append(sets, set.ids, set.ids + sets[set.dirty]);
  }

  /** Bytes by which the last `applySets` made the next flush larger. */
  get dirtiedBytes(): number {
    return this.sets[set.dirtyBytes];
  }

  /** Part of `dirtiedBytes`: entries that the current flush keeps in memory anyway. */
  get dirtiedSharedBytes(): number {
    return this.sets[set.sharedBytes];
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
