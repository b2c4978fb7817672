/**
 * Writes stream entries to a reply: an array of the id and an array of the fields.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { EntryReader } from "../../keyspace/streams/entry.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import { section } from "../../keyspace/streams/records.ts";
import type { EntryRange, Stream } from "../../keyspace/streams/stream.ts";

/** Writes the two elements of an entry's array. */
function writeEntry(id: Buffer, at: number, fields: Buffer, start: number, reply: Reply): void {
  reply.bulkText(idText(id, at));
  const reader = new EntryReader(fields, start);
  reply.array(reader.count * 2);
  const write = (buffer: Buffer, from: number, to: number): void =>
    reply.bulkFrom(buffer, from, to);
  for (let n = 0; n < reader.count; n++) reader.next(write);
}

/** Writes the entries without the array around them. */
export function writeEntries(
  { records }: Stream,
  { from, count }: EntryRange,
  reply: Reply,
  reverse = false,
): void {
  if (count <= 0) return;
  const visit = (key: Buffer, start: number, _end: number, value: Buffer, at: number): void => {
    reply.array(2);
    writeEntry(key, start, value, at, reply);
  };
  if (reverse) records.visitBackwards(from + count - 1, count, visit);
  else records.visit(from, count, visit);
}

/** Writes an array of entries. */
export function writeRange(stream: Stream, range: EntryRange, reply: Reply, reverse = false): void {
  reply.array(range.count);
  writeEntries(stream, range, reply, reverse);
}

/**
 * Writes the entry with this id.
 * @param more - Number of elements that the caller adds to its array.
 * @returns false if there is none. In that case nothing was written.
 */
export function writeEntryOf({ records }: Stream, id: Buffer, reply: Reply, more = 0): boolean {
  const fields = records.get(section.entries, id);
  if (fields === null) return false;
  reply.array(2 + more);
  writeEntry(id, 0, fields, 0, reply);
  return true;
}

/** The last `count` entries of a range, or the first ones. */
export function part(range: EntryRange, count: number, reverse = false): EntryRange {
  if (count >= range.count) return range;
  return { from: reverse ? range.from + range.count - count : range.from, count };
}

/** Charges the budget for entries before a write replies with them. @returns their number. */
export function readRange({ records }: Stream, { from, count }: EntryRange): number {
  if (count > 0) records.visit(from, count, () => true);
  return count;
}
