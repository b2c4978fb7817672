/**
 * Finds the entries of a stream that no consumer group keeps pending. A consumer that has died may
 * leave thousands of pending entries, and every trim with ACKED must pass them again. They are
 * therefore compared in batches, without a search or an allocation for each.
 * @module
 */
import { copyBytes } from "../../../base/bytes.ts";
import { compareIds, copyId, idBytes } from "./ids.ts";
import { noKey, section } from "./records.ts";
import type { References } from "./references.ts";
import type { Stream } from "./stream.ts";

/** Batches grow from the size of the first request, so that a short trim reads little. */
const batchMax = 1024;
/** For a smaller batch, comparing the ids is about as fast as counting. */
const countedMin = 200;

export class FreeEntries {
  private readonly stream: Stream;
  private readonly references: References;
  /** Position of the record after the batch. */
  private position: number;
  private ids = noKey;
  /** 1 for each entry of the batch that is pending. */
  private marks = new Uint8Array(0);
  /** Index of the next entry in the batch. */
  private next = 0;

  /** @param skipped - Number of entries to leave out at the beginning. */
  constructor(stream: Stream, references: References, skipped: number) {
    this.stream = stream;
    this.references = references;
    this.position = stream.records.countBelow(section.entries, noKey) + skipped;
  }

  /** Passes the next `count` entries. @returns the ids of those that are not pending. */
  among(count: number): Buffer[] {
    const free: Buffer[] = [];
    for (let left = count; left > 0; left--, this.next++) {
      // In a dry run, the entry that XADD has counted has no record.
      if (this.next === this.marks.length && !this.readBatch(left)) break;
      if (this.marks[this.next] === 0) free.push(copyId(this.ids, this.next * idBytes));
    }
    return free;
  }

  /** @returns false at the end of the stream. */
  private readBatch(wanted: number): boolean {
    const { records } = this.stream;
    const countMax = Math.max(wanted, Math.min(2 * this.marks.length, batchMax));
    const count = Math.min(countMax, records.length - this.position);
    if (count <= 0) return false;
    this.marks = new Uint8Array(count);
    if (count >= countedMin && this.areAllPending(count)) this.marks.fill(1);
    else {
      this.ids = this.idsAt(this.position, count);
      this.references.markPending(this.ids, this.marks);
    }
    this.next = 0;
    this.position += count;
    return true;
  }

  private idsAt(position: number, count: number): Buffer {
    const ids = Buffer.allocUnsafe(count * idBytes);
    let at = 0;
    this.stream.records.visitKeys(position, count, (key, start, end) => {
      copyBytes(ids, at, key, start, end);
      at += idBytes;
    });
    return ids;
  }

  /**
   * Decides by counting, which is exact unless a deleted entry in the range is still pending. Only
   * XSETID or RESTORE can hide such a deletion, and the trim then only keeps too much.
   */
  private areAllPending(count: number): boolean {
    const first = this.idsAt(this.position, 1);
    if (compareIds(first, this.stream.header.maxDeletedId) <= 0) return false;
    return this.references.hasPending(count, first, this.idsAt(this.position + count - 1, 1));
  }
}
