/**
 * Evicts clean entries of the resident set in the order of the CLOCK algorithm. An entry that was
 * used since the last visit of the clock hand gets a second chance.
 * @module
 */
import type { BulkEntries } from "./bulk-entries.ts";
import { type EntryTable, flag, keyspaceOf, pageBit, pinned } from "./entries.ts";
import type { PageIndex } from "./page-index.ts";

/** Maximum number of entries that one eviction visits. */
const evictStepsMax = 16384;
/**
 * Number of steps that an eviction takes while all entries are pinned, which is the case until a
 * flush finishes.
 */
const pinnedStepsMax = 64;
/**
 * An `evict` call that finds only pinned entries advances the hand by this fraction (1/8) of the
 * table.
 */
const pinnedScansMax = 8;

export class Eviction {
  private readonly entries: EntryTable;
  private readonly many: BulkEntries;
  private readonly pages: PageIndex;
  private clockHand = 0;
  /** The next entry that `sweep` visits, counting down, or 0 if there is none. */
  private sweepHand = 0;
  private sweepsAgain = false;
  /** Number of successive evictions that found only pinned entries, at most `pinnedScansMax`. */
  private pinnedScans = 0;

  constructor(entries: EntryTable, many: BulkEntries, pages: PageIndex) {
    this.pages = pages;
    this.entries = entries;
    this.many = many;
  }

  /**
   * Evicts clean entries until the remaining ones fit into `limit`, or until a bounded number of
   * entries has been visited. Entries that have been used since the clock hand last passed get a
   * second chance.
   * @param limit - The maximum total size of the entries, in bytes.
   * @param live - Keyspaces that still belong to a database.
   */
  evict(limit: number, live: Uint32Array): void {
    const { entries, many } = this;
    entries.version++;
    entries.compact();
    let steps = this.pinnedScans === pinnedScansMax ? pinnedStepsMax : evictStepsMax;
    let movable = false;
    while (entries.bytes > limit && entries.count > 0 && steps > 0) {
      steps = many.evict(this.clockHand, steps, limit, live);
      this.clockHand = many.hand;
      if (many.movable) movable = true;
      if (many.evictedPages) this.pages.evicted();
      if (steps-- > 0 && entries.bytes > limit && this.evictNext(live)) movable = true;
    }
    if (movable || entries.bytes <= limit) this.pinnedScans = 0;
    else this.skipPinned();
  }

  /** True if the last eviction found nothing that it could remove. */
  get isStuck(): boolean {
    return this.pinnedScans > 0;
  }

  /** Call when a keyspace no longer belongs to a database. */
  keyspaceDropped(): void {
    this.sweepsAgain = true;
  }

  /**
   * Removes a batch of entries from dropped keyspaces, so that FLUSHDB frees memory.
   * @returns true until the pass is complete. Another pass follows if it has left pinned entries.
   */
  sweep(isLive: (keyspace: number) => boolean): boolean {
    const { entries } = this;
    if (this.sweepHand === 0 && this.sweepsAgain) {
      this.sweepHand = entries.top;
      this.sweepsAgain = false;
    }
    this.sweepHand = Math.min(this.sweepHand, entries.top);
    const end = Math.max(0, this.sweepHand - evictStepsMax);
    for (; this.sweepHand > end; this.sweepHand--) {
      const flags = entries.flags(this.sweepHand);
      if (flags === 0 || isLive(keyspaceOf(entries.keyspace(this.sweepHand)))) continue;
      entries.version++;
      if ((flags & pinned) === 0) entries.remove(this.sweepHand);
      else this.sweepsAgain = true;
    }
    return this.sweepHand > 0;
  }

  /**
   * Moves the hand past pinned entries. New entries are pinned and lie just ahead of the hand. If
   * the hand waited there under a continuous write load, entries further on would never be evicted.
   */
  private skipPinned(): void {
    const { top } = this.entries;
    this.clockHand = (this.clockHand + Math.ceil(top / pinnedScansMax)) % (top + 1);
    this.pinnedScans =
      top <= evictStepsMax ? pinnedScansMax : Math.min(this.pinnedScans + 1, pinnedScansMax);
  }

  /** Visits the next entry. @returns true if it is not pinned. */
  private evictNext(live: Uint32Array): boolean {
    const { entries } = this;
    this.clockHand = this.clockHand >= entries.top ? 1 : this.clockHand + 1;
    const flags = entries.flags(this.clockHand);
    if (flags === 0 || (flags & pinned) !== 0) return false;
    if ((flags & flag.used) !== 0 && isAmong(live, keyspaceOf(entries.keyspace(this.clockHand))))
      entries.setFlags(this.clockHand, flags & ~flag.used);
    else {
      if (entries.keyspace(this.clockHand) >= pageBit) this.pages.evicted();
      entries.remove(this.clockHand);
    }
    return true;
  }
}

/** True if `live` contains the keyspace. */
export function isAmong(live: Uint32Array, keyspace: number): boolean {
  // Runs for every evicted entry. `includes` would call into the runtime each time.
  for (let n = 0; n < live.length; n++) if (live[n] === keyspace) return true;
  return false;
}
