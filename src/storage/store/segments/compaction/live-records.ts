/**
 * First step of a compaction: finds the live records of a segment. Commands run at the same time,
 * so a record may die after it was classified. Its copy is then dead as well.
 *
 * Hazard: a deleted key could reappear. A tombstone is dead only when no older copy of its key is
 * on disk. An expired record becomes a tombstone while older copies exist.
 * @module
 */
import { detachBuffer, readSafe64 } from "../../../../base/bytes.ts";
import type { Scheduler } from "../../../../base/ports.ts";
import { expireAtAt, kindTombstone, physicalAt } from "../../../../formats/codec/record.ts";
import { type ClassifyRecords, nativeClassifyRecords } from "../../../../platform/native/slots.ts";
import { ranksOf } from "../format/bytes.ts";
import { hintEntryBytes, hintOffsetAt } from "../format/hint.ts";
import type { RecordIndex } from "../index/record-index.ts";
import {
  fateUndecided,
  manyRecords,
  recordDead,
  recordExpired,
  recordLive,
  type Source,
  singleRecords,
  touchRecords,
} from "./relocate.ts";

/** Decides which records have expired, and is told about them. */
export interface Expiry {
  /** Time of the durable commit in milliseconds. Only this clock decides expiry. */
  durableMs(): number;
  /** Receives the physical key of an expired record, which can still be read during the call. */
  discarding?(physical: Uint8Array, at: number): void;
}

/**
 * Classifies every record of a segment and stores the result in `source.fates`.
 * @returns The records to copy, in file order. The caller detaches the buffer.
 */
export async function findLiveRecords(
  index: RecordIndex,
  source: Source,
  expiry: Expiry,
  scheduler: Scheduler,
  native: ClassifyRecords | null = nativeClassifyRecords,
): Promise<Uint32Array> {
  const { hint, fates } = source;
  const live = new Uint32Array(hint.records);
  let count = 0;
  const slice = native === null ? singleRecords : manyRecords;
  for (let from = 0; from < hint.records; from += slice) {
    if (from > 0) await scheduler.yieldNow();
    const end = Math.min(from + slice, hint.records);
    const many = classifyMany(index, source, from, end, native);
    for (let record = from; record < end; record++) {
      if (!many) touchRecords(index, source, record);
      if (!many || fates[record] === fateUndecided)
        fates[record] = classify(index, source, record, expiry);
      if (fates[record] !== recordDead) live[count++] = record;
    }
  }
  const ordered = inOrder(source, live.subarray(0, count));
  detachBuffer(live);
  return ordered;
}

/** @returns False if nothing was classified. */
function classifyMany(
  index: RecordIndex,
  source: Source,
  from: number,
  end: number,
  native: ClassifyRecords | null,
): boolean {
  // Records of a dropped keyspace are dead even if they have a slot. The addon does not know
  // dropped keyspaces, so JavaScript classifies while such slots remain.
  if (native === null || index.keyspaceCounts.sweeping) return false;
  const { words, capacity, generation } = index.shards;
  const order = Uint32Array.of(source.segment.header.number, 0, from, end);
  native(words, capacity, generation, source.hint.entries, source.fates, order);
  return true;
}

function classify(index: RecordIndex, source: Source, record: number, expiry: Expiry): number {
  const { entries } = source.hint;
  const at = record * hintEntryBytes;
  if (!index.find(entries, at + physicalAt)) return recordDead;
  if (index.keyspaceCounts.dropped.has(index.keyspace)) return recordDead;
  const offset = entries.readUInt32BE(at + hintOffsetAt);
  if (!index.isAt(source.segment.header.number, offset)) return recordDead;
  if (entries[at] === kindTombstone) return index.droppable ? recordDead : recordLive;
  // Only the state machine deletes these, because their pages must be deleted as well.
  if (index.isCollection) return recordLive;
  const expireAt = readSafe64(entries, at + expireAtAt);
  if (expireAt === 0 || expireAt > expiry.durableMs()) return recordLive;
  const fate = index.copies === 0 ? recordDead : recordExpired;
  expiry.discarding?.(entries, at + physicalAt);
  return fate;
}

function inOrder({ hint }: Source, live: Uint32Array): Uint32Array {
  const offsets = new Uint32Array(live.length);
  for (const [n, record] of live.entries())
    offsets[n] = hint.entries.readUInt32BE(record * hintEntryBytes + hintOffsetAt);
  const ranks = ranksOf(offsets);
  const ordered = new Uint32Array(live.length);
  for (const [n, rank] of ranks.entries()) ordered[rank] = live[n];
  detachBuffer(offsets);
  detachBuffer(ranks);
  return ordered;
}
