/**
 * Remembers a range of entries that are all pending, so that a trim with ACKED can skip the backlog
 * of a dead consumer instead of examining it again. The range changes the work of a trim, but never
 * its result. Hazard: whatever ends the pending state of an entry must remove it from the range.
 * @module
 */
import { compareIds, copyId, idBytes } from "./ids.ts";
import { section } from "./records.ts";
import type { Stream } from "./stream.ts";

/** Each entry between the two ids, which are excluded, is pending in at least one group. */
export interface PendingRange {
  readonly after: Buffer;
  readonly before: Buffer;
  /** No node in the range has more entries than this. */
  readonly nodeEntriesMax: number;
}

/** The other keys of the section begin with the number of a group, which is never 0. */
const key = Buffer.alloc(4);

export function pendingRangeOf({ records }: Stream): PendingRange | null {
  const bytes = records.get(section.ages, key);
  if (bytes === null) return null;
  const nodeEntriesMax = bytes.readUInt16BE(2 * idBytes);
  return { after: copyId(bytes, 0), before: copyId(bytes, idBytes), nodeEntriesMax };
}

export function savePendingRange({ records }: Stream, range: PendingRange): void {
  const bytes = Buffer.concat([range.after, range.before], 2 * idBytes + 2);
  bytes.writeUInt16BE(range.nodeEntriesMax, 2 * idBytes);
  records.set(section.ages, key, bytes);
}

export function forgetPendingRange({ records }: Stream): void {
  records.delete(section.ages, key);
}

export function containsId({ after, before }: PendingRange, id: Buffer): boolean {
  return compareIds(after, id) < 0 && compareIds(id, before) < 0;
}

/** Splits the range at an acknowledged entry, and keeps the part with more entries. */
export function excludeFromPendingRange(stream: Stream, id: Buffer): void {
  const range = pendingRangeOf(stream);
  if (range === null || !containsId(range, id)) return;
  const positionOf = (one: Buffer): number => stream.records.countBelow(section.entries, one);
  const isInFirstHalf = 2 * positionOf(id) < positionOf(range.after) + positionOf(range.before);
  savePendingRange(stream, isInFirstHalf ? { ...range, after: id } : { ...range, before: id });
}
