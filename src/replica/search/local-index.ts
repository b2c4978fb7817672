/**
 * The state of one index on this node: being built, current, behind, or discarded.
 * @module
 */
import { slotIn } from "../../state/commands/slot.ts";
import { Cursors } from "../../state/search/aggregation/cursors.ts";
import { keyBytesMax, type SearchIndex } from "../../state/search/index/search-index.ts";
import type { Schema } from "../../state/search/schema/schema.ts";

/** The cursors of a pass over the database run from 0 to this number. */
export const passLength = 2 ** 32;
/**
 * A longer backlog is replaced by a rebuild. Only a follower, which cannot delay writes, gets one.
 */
const backlogMax = 1_000_000;

export class LocalIndex {
  readonly name: string;
  /** The stored definition. */
  readonly text: string;
  readonly schema: Schema;
  readonly cursors = new Cursors();
  uses = 0;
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

  constructor(name: string, text: string, schema: Schema, isNew: boolean) {
    this.name = name;
    this.text = text;
    this.schema = schema;
    this.isNew = isNew;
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

  get isScanning(): boolean {
    return this.index !== null && this.unscanned > 0;
  }

  /** True if a query has to wait at this time. A discarded index has nothing to wait for. */
  hasWork(nowMs: number): boolean {
    if (this.index === null) return false;
    const { backlogLength, deadlines } = this.index.documents;
    return this.isStale || this.unscanned > 0 || backlogLength > 0 || deadlines.earliestMs <= nowMs;
  }

  /** Starts a build with an empty index. */
  restart(index: SearchIndex): void {
    this.discard();
    this.index = index;
  }

  discard(): void {
    this.index = null;
    this.unscanned = passLength;
    this.isBuilt = this.isStale = false;
    this.behindSinceMs = null;
    this.cursors.closeExpired(Infinity);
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
      // An allocation has failed.
      this.isStale = true;
    }
  }
}
