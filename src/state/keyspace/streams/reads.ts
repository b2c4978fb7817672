/**
 * Counts the entries that a consumer group has read, as Redis does. XINFO GROUPS shows the
 * number and the lag. Deleted entries make both unknown, until the group has passed them.
 * @module
 */
import { type Group, unknownReads } from "./groups.ts";
import { isZero } from "./ids.ts";
import type { Stream } from "./stream.ts";

/** The stream state that stays constant while a group is reading. */
export class ReadCounter {
  private readonly stream: Stream;
  private first: Buffer | null = null;

  constructor(stream: Stream) {
    this.stream = stream;
  }

  private get firstId(): Buffer {
    this.first ??= this.stream.firstId;
    return this.first;
  }

  /** True if an entry at or after `start` may have been deleted. */
  private hasDeleted(start: Buffer): boolean {
    const { length, header } = this.stream;
    const { maxDeletedId } = header;
    return length > 0 && !isZero(maxDeletedId) && start.compare(maxDeletedId) <= 0;
  }

  /** Total number of entries added up to an id, or -1 if unknown. */
  addedUpTo(id: Buffer): bigint {
    const { length, header } = this.stream;
    const { entriesAdded, lastId, maxDeletedId } = header;
    if (entriesAdded === 0n) return 0n;
    const afterLast = id.compare(lastId);
    if (length === 0 && afterLast <= 0) return entriesAdded;
    if (!isZero(id) && id.compare(maxDeletedId) < 0) return unknownReads;
    if (afterLast === 0) return entriesAdded;
    if (afterLast > 0) return unknownReads;
    if (!isZero(maxDeletedId) && maxDeletedId.compare(this.firstId) >= 0) return unknownReads;
    const afterFirst = id.compare(this.firstId);
    if (afterFirst > 0) return unknownReads;
    return entriesAdded - BigInt(length) + (afterFirst === 0 ? 1n : 0n);
  }

  /**
   * Counts an entry that the group reads. Its id must be higher than that of the last entry read.
   */
  count(group: Group, id: Buffer): void {
    const { hasUnknownReads, lastId } = group;
    if (!hasUnknownReads && lastId.compare(this.firstId) >= 0 && !this.hasDeleted(lastId))
      group.entriesRead++;
    else if (this.stream.header.entriesAdded !== 0n) group.entriesRead = this.addedUpTo(id);
    group.lastId = id;
  }

  /** Number of entries that the group has not read, or null if unknown. */
  lag(group: Group): bigint | null {
    const { entriesAdded, length, maxDeletedId } = this.stream.header;
    if (entriesAdded === 0n || length === 0) return 0n;
    if (group.lastId.compare(this.firstId) < 0 && maxDeletedId.compare(this.firstId) < 0)
      return BigInt(length);
    if (!group.hasUnknownReads && !this.hasDeleted(group.lastId))
      return entriesAdded - group.entriesRead;
    const read = this.addedUpTo(group.lastId);
    return read === unknownReads ? null : entriesAdded - read;
  }
}
