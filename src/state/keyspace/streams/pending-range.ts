/**
 * Remembers ranges of entries that are all pending, so that a trim with ACKED can skip the backlog
 * of a dead consumer instead of examining it again. The ranges change the work of a trim, but never
 * its result. Hazard: whatever ends the pending state of an entry must remove it from its range.
 * @module
 */
import { compareIds, copyId, idBefore, idBytes, zeroId } from "./ids.ts";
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
const rangeBytes = 2 * idBytes + 2;
const rangesMax = 16;
/** Examining fewer entries than this is about as cheap as skipping them. */
const splitEntriesMin = 16;

/** The ranges are in ascending order, and no id is in two of them. */
export function pendingRangesOf({ records }: Stream): PendingRange[] {
  const bytes = records.get(section.ages, key);
  const ranges: PendingRange[] = [];
  for (let at = 0; bytes !== null && at < bytes.length; at += rangeBytes) {
    const nodeEntriesMax = bytes.readUInt16BE(at + 2 * idBytes);
    ranges.push({ after: copyId(bytes, at), before: copyId(bytes, at + idBytes), nodeEntriesMax });
  }
  return ranges;
}

export function savePendingRanges({ records }: Stream, ranges: readonly PendingRange[]): void {
  const parts = ranges.map(({ after, before, nodeEntriesMax }) => {
    const bytes = Buffer.concat([after, before], rangeBytes);
    bytes.writeUInt16BE(nodeEntriesMax, 2 * idBytes);
    return bytes;
  });
  records.set(section.ages, key, Buffer.concat(parts));
}

export function forgetPendingRanges({ records }: Stream): void {
  records.delete(section.ages, key);
}

export function containsId({ after, before }: PendingRange, id: Buffer): boolean {
  return compareIds(after, id) < 0 && compareIds(id, before) < 0;
}

/** The `after` of a range that follows these without a gap. */
function endOf(ranges: readonly PendingRange[]): Buffer {
  return idBefore(ranges.at(-1)?.before ?? zeroId) ?? zeroId;
}

/**
 * Extends ranges that cover the start of a stream. A node that is larger than all earlier ones
 * begins a new range, because a trim may have to end there.
 */
export function extendRanges(ranges: PendingRange[], before: Buffer, nodeEntries: number): void {
  const last = ranges.at(-1);
  if (last !== undefined && compareIds(before, last.before) <= 0) return;
  const nodeEntriesMax = Math.max(nodeEntries, last?.nodeEntriesMax ?? 0);
  if (last === undefined || (nodeEntries > last.nodeEntriesMax && ranges.length < rangesMax))
    ranges.push({ after: endOf(ranges), before, nodeEntriesMax });
  else ranges[ranges.length - 1] = { after: last.after, before, nodeEntriesMax };
}

/** Returns `first`, followed by the parts of the `stored` ranges that lie beyond it. */
export function joinRanges(
  first: readonly PendingRange[],
  stored: readonly PendingRange[],
): PendingRange[] {
  const after = endOf(first);
  const rest = stored
    .filter(({ before }) => compareIds(before, first[first.length - 1].before) > 0)
    .map((range) => (containsId(range, after) ? { ...range, after } : range));
  return [...first, ...rest].slice(0, rangesMax);
}

/** Splits a range at an acknowledged entry. The part with fewer entries may be dropped. */
export function excludeFromPendingRanges(stream: Stream, id: Buffer): void {
  const ranges = pendingRangesOf(stream);
  const at = ranges.findIndex((range) => containsId(range, id));
  if (at < 0) return;
  const range = ranges[at];
  const [start, middle, end] = [range.after, id, range.before].map((one) =>
    stream.records.countBelow(section.entries, one),
  );
  const lower = { ...range, before: id };
  const upper = { ...range, after: id };
  if (ranges.length < rangesMax && Math.min(middle - start, end - middle) >= splitEntriesMin)
    ranges.splice(at, 1, lower, upper);
  else ranges[at] = middle - start < end - middle ? upper : lower;
  savePendingRanges(stream, ranges);
}
