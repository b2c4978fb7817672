/**
 * Counts the expired bytes of each segment. They are dead, although no write has replaced them. The
 * count is refreshed every 64 flushes, incrementally, using the time of the durable commit.
 * @module
 */
import type { Scheduler } from "../../../../base/ports.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { IndexCursor } from "../index/cursor.ts";
import { isLiveRoot, type RecordIndex } from "../index/record-index.ts";
import { slotCollection, wordExpiry, wordFlags, wordLength, wordSegment } from "../index/shard.ts";

const sweepSlots = 4096;
/** Flushes between two counts. */
const sweepEvery = 64;

export class ExpiredBytes {
  private readonly index: RecordIndex;
  private readonly sweep: IndexCursor;
  private found = new Map<number, number>();
  private sinceSweep = 0;

  constructor(index: RecordIndex) {
    this.index = index;
    this.sweep = new IndexCursor(index);
  }

  of(segment: number): number {
    return this.found.get(segment) ?? 0;
  }

  /** Called after every flush. */
  tick(): void {
    this.sinceSweep++;
  }

  /** Recounts if a refresh is due. @param nowMs - Time of the durable commit. */
  async find(nowMs: number, scheduler: Scheduler, stopping: () => boolean): Promise<void> {
    if (this.index.expiring === 0 || this.sinceSweep < sweepEvery) return;
    this.sinceSweep = 0;
    const found = new Map<number, number>();
    this.sweep.restart();
    const count = (words: Uint32Array, at: number): boolean => {
      const expiry = words[at + wordExpiry];
      const flags = words[at + wordFlags];
      const isCollection = (flags & slotCollection) !== 0;
      if (expiry === 0 || expiry > nowMs / 1000 || isCollection || !isLiveRoot(flags)) return false;
      const segment = words[at + wordSegment];
      const bytes = frameHeaderBytes + words[at + wordLength];
      found.set(segment, (found.get(segment) ?? 0) + bytes);
      return false;
    };
    while (!stopping() && !this.sweep.walk(sweepSlots, count)) await scheduler.yieldNow();
    this.found = found;
  }
}
