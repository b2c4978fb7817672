/**
 * The progress of a consumer group, which XINFO GROUPS shows as `entries-read` and `lag`.
 *
 * Number all entries that a stream has ever received from 1 to `entriesAdded`. `entries-read` is
 * the number of the group's last id, and the lag is what follows it. The numbers are not stored, so
 * there are only two ways to know one:
 *
 * - The stream's summary gives the number of its last id. If nothing has been deleted from its
 *   first entry on, it also gives the number of that entry, and of the ids before it.
 * - A group counts its deliveries. The count holds while no entry ahead of the group is missing.
 *
 * XSETID, ENTRIESREAD and RESTORE can make these inputs contradict each other. The results are then
 * meaningless, but a feature level fixes them too, as it does the cases that read `firstId`.
 * Clients can see when a number is unknown, so these rules match those of Redis 7.0 and Valkey,
 * except for two that reproduce the replies of Redis 7.4.
 * https://redis.io/docs/latest/commands/xinfo-groups/
 * @module
 */
import { type Group, unknownReads } from "./groups.ts";
import { compareIds, isZero } from "./ids.ts";
import type { Stream } from "./stream.ts";

const isBelow = (id: Buffer, other: Buffer): boolean => compareIds(id, other) < 0;

/** Valid until the stream's entries change. */
export class ReadCounter {
  private readonly stream: Stream;
  private knownFirstId: Buffer | null = null;

  constructor(stream: Stream) {
    this.stream = stream;
  }

  /** The number of entries ever added with an id up to `id`, or `unknownReads`. */
  addedUpTo(id: Buffer): bigint {
    const { entriesAdded } = this.stream.header;
    if (entriesAdded === 0n) return 0n;
    const later = this.addedAfter(id);
    return later === null ? unknownReads : entriesAdded - BigInt(later);
  }

  /** Advances a group to the entry `id`, which is the next one that it receives. */
  count(group: Group, id: Buffer): void {
    if (this.hasValidCount(group)) group.entriesRead++;
    else if (this.stream.header.entriesAdded !== 0n) group.entriesRead = this.addedUpTo(id);
    group.lastId = id;
  }

  /** The number of entries that the group has yet to receive, or null if it is unknown. */
  lag(group: Group): bigint | null {
    const { header, length } = this.stream;
    if (header.entriesAdded === 0n || length === 0) return 0n;
    if (isBelow(group.lastId, this.firstId) && this.isContiguous) return BigInt(length);
    const read = this.hasValidCount(group) ? group.entriesRead : this.addedUpTo(group.lastId);
    return read === unknownReads ? null : header.entriesAdded - read;
  }

  /** The number of entries added after `id`, or null if the summary does not tell. */
  private addedAfter(id: Buffer): number | null {
    const { header, length } = this.stream;
    if (isBelow(header.lastId, id)) return null;
    if (length === 0) return 0;
    if (!isZero(id) && isBelow(id, header.maxDeletedId)) return null;
    if (!isBelow(id, header.lastId)) return 0;
    if (isBelow(this.firstId, id) || !this.isContiguous) return null;
    return isBelow(id, this.firstId) ? length : length - 1;
  }

  /** False if an entry that the group would have counted may have been trimmed or deleted. */
  private hasValidCount({ hasUnknownReads, lastId }: Group): boolean {
    return !hasUnknownReads && !isBelow(lastId, this.firstId) && !this.hasGapFrom(lastId);
  }

  private get isContiguous(): boolean {
    return !this.hasGapFrom(this.firstId);
  }

  /** True if the stream has entries, and one with at least this id has been deleted. */
  private hasGapFrom(id: Buffer): boolean {
    const { header, length } = this.stream;
    return length > 0 && !isBelow(header.maxDeletedId, id) && !isZero(header.maxDeletedId);
  }

  /** Reading it visits a record, which is charged. */
  private get firstId(): Buffer {
    this.knownFirstId ??= this.stream.firstId;
    return this.knownFirstId;
  }
}
