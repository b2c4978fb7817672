/**
 * Adds the records of closed segments to an index that is being loaded. CPU cache misses dominate
 * startup time. Hints are therefore sorted by physical key, and many are added together, one index
 * shard at a time. Unsorted hints also work, only more slowly, because the order does not affect
 * which record wins.
 * @module
 */
import { readSafe64 } from "../../../../base/bytes.ts";
import {
  expireAtAt,
  keyspaceAt,
  physicalAt,
  roleAt,
  sequenceAt,
} from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { hintEntryBytes, hintLengthAt, hintOffsetAt } from "../format/hint.ts";
import { expirySeconds, flagsOf, type RecordIndex } from "../index/record-index.ts";
import { shardBits, shardCount } from "../index/shard.ts";

/** The records of one segment, from its hint. */
export class SegmentRecords {
  readonly entries: Buffer;
  readonly view: DataView;
  /** Segment number. */
  readonly segment: number;
  /** Offset of the next record to add. */
  at = 0;
  /** Total frame bytes and highest sequence of the records added so far. */
  bytes = 0;
  sequence = 0;

  constructor(entries: Buffer, segment: number) {
    this.entries = entries;
    this.view = new DataView(entries.buffer, entries.byteOffset, entries.length);
    this.segment = segment;
  }

  /** Returns the end of the records from `at` on that belong to this shard. */
  endOf(shard: number): number {
    const { view } = this;
    let end = this.at;
    while (end < view.byteLength && shardOf(view.getUint32(end + physicalAt)) === shard)
      end += hintEntryBytes;
    return end;
  }
}

/** Receives the segment and length of every record that a newer one replaces. */
type Died = (segment: number, length: number) => void;

const unsortedStepBytes = 4096 * hintEntryBytes;

/**
 * Yields the number of records after each step.
 * @throws FORMAT_RANGE if a sequence or expiry is not a safe integer.
 */
export function* loadRecords(
  index: RecordIndex,
  all: readonly SegmentRecords[],
  died: Died,
): Generator<number> {
  for (let shard = 0; shard < shardCount; shard++) {
    let count = 0;
    for (const records of all) count += take(index, records, records.endOf(shard), died);
    if (count > 0) yield count;
  }
  for (const records of all) {
    const { length } = records.entries;
    while (records.at < length)
      yield take(index, records, Math.min(length, records.at + unsortedStepBytes), died);
  }
}

const shardOf = (w0: number): number => w0 >>> (32 - shardBits);

/** Adds the records up to `end`, and returns their number. */
function take(index: RecordIndex, records: SegmentRecords, end: number, died: Died): number {
  const { entries, view, segment } = records;
  const count = (end - records.at) / hintEntryBytes;
  for (let at = records.at; at < end; at += hintEntryBytes) {
    const length = view.getUint32(at + hintLengthAt);
    const sequence = readSafe64(entries, at + sequenceAt);
    if (sequence > records.sequence) records.sequence = sequence;
    records.bytes += frameHeaderBytes + length;
    index.place(
      entries,
      at + physicalAt,
      segment,
      view.getUint32(at + hintOffsetAt),
      length,
      view.getUint32(at + keyspaceAt),
      flagsOf(entries[at], entries[at + roleAt]),
      expirySeconds(readSafe64(entries, at + expireAtAt)),
      sequence,
    );
    if (index.dead.segment !== 0) died(index.dead.segment, index.dead.length);
  }
  records.at = end;
  return count;
}
