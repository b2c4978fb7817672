/**
 * The state of one index on this node: being built, current, behind, discarded, or suspended.
 * @module
 */

import type { StrongroomError } from "../../base/errors.ts";
import { noteGarbage } from "../../base/garbage.ts";
import { Queue } from "../../base/queue.ts";
import { slotIn } from "../../state/commands/slot.ts";
import { Cursors } from "../../state/search/aggregation/cursors.ts";
import { keyBytesMax, type SearchIndex } from "../../state/search/index/search-index.ts";
import type { IndexDefinition } from "../../state/search/schema/definition.ts";

/** The cursors of a pass over the database run from 0 to this number. */
export const passLength = 2 ** 32;
/**
 * A longer backlog is replaced by a rebuild. Only a follower, which cannot delay writes, gets one.
 */
const backlogMax = 1_000_000;
/** The same limit for the memory of the keys that have not reached the backlog yet. */
const deferredBytesMax = 256 << 20;

/** The maximum number of corrupted records that an index remembers individually. */
const skippedMax = 10_000;

/** The cost of adding a key with a name of this length to one backlog. */
export const noteUnits = (length: number): number => 300 + length;

/** Changed keys that several indexes share until each has added them to its backlog. */
export interface DeferredKeys {
  readonly keys: Buffer[];
  bytes: number;
}

export class LocalIndex {
  readonly name: string;
  /** The stored definition. */
  readonly text: string;
  readonly definition: IndexDefinition;
  readonly cursors = new Cursors();
  uses = 0;
  /** The error for queries while this node refuses to build the index, otherwise null. */
  suspension: StrongroomError | null = null;
  /** See `waitsForOthers`. */
  hasCrashed = false;
  /** The work for its last document, and the number of its last turn. See `FairQueue`. */
  documentUnits = 0;
  lastTurn = 0;
  /** Null after `discard`, and before the first `restart`. */
  index: SearchIndex | null = null;
  /** The part of the pass that the build still needs. */
  unscanned = passLength;
  /** True once the index has been current. */
  isBuilt = false;
  /** True during the first build of an index that was created while this node was running. */
  isNew: boolean;
  /** True if changes were lost, so that the index must be built again. */
  isStale = false;
  /** The monotonic time since which the backlog has not been empty, or null. */
  behindSinceMs: number | null = null;
  /** The physical keys of the corrupted records that the build met. Each may be a document. */
  readonly skipped = new Set<string>();
  /** True if `skipped` was full, so that only another build finds the remaining records. */
  hasSkippedMore = false;
  private deferred = new Queue<DeferredKeys>();
  /** The number of keys that have been taken from the first of `deferred`. */
  private takenKeys = 0;

  constructor(name: string, text: string, definition: IndexDefinition, isNew: boolean) {
    this.name = name;
    this.text = text;
    this.definition = definition;
    this.isNew = isNew;
  }

  /** Identifies the definition, without revealing anything about it. It grows with each change. */
  get version(): number {
    return this.definition.version ?? 0;
  }

  get bytes(): number {
    return this.index?.memory.bytes ?? 0;
  }

  /** Deleting documents lowers this figure, although their memory stays allocated. */
  get usedBytes(): number {
    return this.bytes - (this.index?.memory.freeBytes ?? 0);
  }

  get backlogLength(): number {
    return this.index?.documents.backlogLength ?? 0;
  }

  /** True if some changed keys have not been indexed yet. */
  get isBehind(): boolean {
    return this.backlogLength > 0 || this.deferred.length > 0;
  }

  /** True if corruption may have kept a document out of the index. */
  get hasGaps(): boolean {
    return this.skipped.size > 0 || (this.index?.unreadable.size ?? 0) > 0;
  }

  skip(physical: string): void {
    if (this.skipped.size < skippedMax) this.skipped.add(physical);
    else this.hasSkippedMore = true;
  }

  get isScanning(): boolean {
    return this.index !== null && this.unscanned > 0;
  }

  /** True if a query has to wait at this time. A discarded index has nothing to wait for. */
  hasWork(nowMs: number): boolean {
    if (this.index === null) return false;
    const { deadlines } = this.index.documents;
    return this.isStale || this.unscanned > 0 || this.isBehind || deadlines.earliestMs <= nowMs;
  }

  /** Starts a build with an empty index. */
  restart(index: SearchIndex): void {
    this.discard();
    this.index = index;
  }

  discard(): void {
    noteGarbage(this.bytes);
    this.index = null;
    this.unscanned = passLength;
    this.isBuilt = this.isStale = this.hasSkippedMore = false;
    this.skipped.clear();
    this.behindSinceMs = null;
    this.deferred = new Queue();
    this.takenKeys = 0;
    this.cursors.closeExpired(Infinity);
  }

  /** @param batch - May still grow, but only until the next call of `noteDeferred`. */
  defer(batch: DeferredKeys): void {
    if (this.index !== null && !this.isStale) this.deferred.push(batch);
  }

  /** Moves some deferred keys to the backlog. @returns the units of work. */
  noteDeferred(unitsMax: number): number {
    const { deferred } = this;
    let bytes = 0;
    for (let n = 0; n < deferred.length; n++) bytes += deferred.at(n)?.bytes ?? 0;
    this.isStale ||= bytes > deferredBytesMax;
    let units = 0;
    while (deferred.first !== undefined && units < unitsMax) {
      const { keys } = deferred.first;
      const key = keys[this.takenKeys++];
      this.note(key, 0, key.length);
      units += noteUnits(key.length);
      if (this.takenKeys < keys.length) continue;
      deferred.shift();
      this.takenKeys = 0;
    }
    return units + deferred.length;
  }

  /**
   * Adds the key `buffer[start, end)` to the backlog. It runs inside log entries, so never throws.
   */
  note(buffer: Buffer, start: number, end: number): void {
    if (this.index === null || this.isStale || end - start > keyBytesMax) return;
    try {
      this.index.documents.enqueueKey(buffer, start, end, slotIn(buffer, start, end));
      this.isStale = this.backlogLength > backlogMax;
    } catch {
      // An allocation has failed, or the memory limit has discarded the index and raised an alarm.
      this.isStale = this.index !== null;
    }
  }
}
