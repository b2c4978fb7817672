/**
 * The encoding of a record's log entries: `(time u64 | length u32 | entry)*`. The entries are
 * unchanged, so they are still encrypted under the log key. The data may be split into parts at any
 * byte. Format: docs/formats/backup.md.
 * @module
 */
import { ByteReader, putSafe64, putU32 } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Entries } from "./content.ts";

/** Size of the prefix before each entry. */
export const entryLabelBytes = 12;

export interface ShippedEntry {
  readonly index: number;
  /**
   * The time of the state machine after the entry, in milliseconds since 1970. A control entry has
   * the time of the entry before it. If that time is ahead of the wall clock, the wall clock time
   * is used.
   */
  readonly timeMs: number;
  readonly entry: Buffer;
}

/** The caller has checked the bounds. */
export function putEntryLabel(target: Buffer, at: number, timeMs: number, length: number): void {
  putSafe64(target, timeMs, at);
  putU32(target, length, at + 8);
}

/**
 * @param text - The record's inline text, followed by the texts of its parts.
 * @returns views of `text`.
 * @throws FORMAT_*.
 */
export function decodeEntries(
  { lastIndex, count }: Pick<Entries, "lastIndex" | "count">,
  text: Buffer,
): ShippedEntry[] {
  if (count * entryLabelBytes > text.length)
    throw new StrongroomError("FORMAT_TRUNCATED", `${count} entries`);
  const reader = new ByteReader(text);
  const entries: ShippedEntry[] = [];
  for (let index = lastIndex - count + 1; index <= lastIndex; index++)
    entries.push({ index, timeMs: reader.safe64(), entry: reader.bytes(reader.u32()) });
  reader.finish();
  return entries;
}
