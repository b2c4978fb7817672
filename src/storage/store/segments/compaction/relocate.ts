/**
 * Last step of a compaction, after the manifest lists the copies: points the index and the control
 * records to the copies, and removes the entries of records that were not copied. Commands ran in
 * the meantime, so every record is looked up again.
 * @module
 */
import type { Scheduler } from "../../../../base/ports.ts";
import { keyspaceAt, physicalAt, readControl } from "../../../../formats/codec/record.ts";
import { nativeRelocateRecords, type RelocateRecords } from "../../../../platform/native/slots.ts";
import { type DecodedHint, hintEntryBytes, hintOffsetAt } from "../format/hint.ts";
import type { RecordIndex } from "../index/record-index.ts";
import type { Segment, StoreState } from "../state/store-state.ts";

/** Index entries processed per event loop tick: about 1 ms, less with the addon. */
export const singleRecords = 512;
export const manyRecords = 4096;
/** Entries whose slots are prefetched into the CPU cache together. */
const touched = 64;

export const recordDead = 0;
export const recordLive = 1;
export const recordExpired = 2;
/** The addon could not decide, so `classify` does. */
export const fateUndecided = 3;
/** Set by the addon after it has updated the slot: the record was removed or relocated. */
const fateDeadFollowed = 4;
const fateCopyFollowed = 5;

export interface Source {
  readonly segment: Segment;
  readonly hint: DecodedHint;
  /** Result of the classification per record, and the offset and length of its copy. */
  readonly fates: Uint8Array;
  readonly copies: Uint32Array;
  readonly controlCopies: Map<number, { offset: number; length: number }>;
}

/** Prefetches the slots of the next records, so that their cache misses overlap. */
export function touchRecords(index: RecordIndex, { hint }: Source, record: number): void {
  if (record % touched > 0) return;
  index.cachePrefetch(hint.entries, record * hintEntryBytes + physicalAt, hintEntryBytes, touched);
}

/**
 * Points the index and the control records to the copies.
 * @param output - Number of the segment with the copies; 0 if nothing was copied.
 */
export async function relocateRecords(
  storeState: StoreState,
  source: Source,
  output: number,
  scheduler: Scheduler,
  native: RelocateRecords | null = nativeRelocateRecords,
): Promise<void> {
  const { records } = source.hint;
  const slice = native === null ? singleRecords : manyRecords;
  for (let from = 0; from < records; from += slice) {
    if (from > 0) await scheduler.yieldNow();
    const end = Math.min(from + slice, records);
    if (native !== null) followMany(storeState.index, source, output, from, end, native);
    followRest(storeState, source, output, from, end, native === null);
  }
  followControls(storeState, source, output);
}

function followMany(
  index: RecordIndex,
  source: Source,
  output: number,
  from: number,
  end: number,
  native: RelocateRecords,
): void {
  const { words, capacity, generation } = index.shards;
  const { entries } = source.hint;
  const order = Uint32Array.of(source.segment.header.number, output, from, end);
  native(words, capacity, generation, entries, source.fates, source.copies, order);
}

/** Relocates the records that the addon left, and updates the counts for the others. */
function followRest(
  storeState: StoreState,
  source: Source,
  output: number,
  from: number,
  end: number,
  all: boolean,
): void {
  const { fates, hint } = source;
  const { keyspaceCounts } = storeState.index;
  for (let record = from; record < end; record++) {
    if (all) touchRecords(storeState.index, source, record);
    const fate = fates[record];
    if (fate === fateCopyFollowed) continue;
    const at = record * hintEntryBytes;
    if (fate === fateDeadFollowed)
      keyspaceCounts.of(hint.entries.readUInt32BE(at + keyspaceAt)).records--;
    else followRecord(storeState, source, output, record);
  }
}

function followRecord(
  storeState: StoreState,
  source: Source,
  output: number,
  record: number,
): void {
  const { index } = storeState;
  const { entries } = source.hint;
  const at = record * hintEntryBytes;
  const copied = source.fates[record] !== recordDead;
  const length = source.copies[record * 2 + 1];
  if (!copied) index.keyspaceCounts.of(entries.readUInt32BE(at + keyspaceAt)).records--;
  if (!index.find(entries, at + physicalAt)) {
    if (copied) storeState.markDead(output, length);
    return;
  }
  const offset = entries.readUInt32BE(at + hintOffsetAt);
  if (index.isAt(source.segment.header.number, offset)) {
    if (!copied) {
      forget(storeState);
      return;
    }
    const expired = source.fates[record] === recordExpired;
    index.move(output, source.copies[record * 2], length, expired);
    if (index.droppable) storeState.markDead(output, length);
  } else if (copied) {
    storeState.markDead(output, length);
  } else if (index.copies > 0 && index.dropCopy()) {
    storeState.markDead(index.segment, index.length);
  }
}

/** Removes the slot of a deleted record. In a dropped keyspace older copies may still exist. */
function forget({ index }: StoreState): void {
  if (index.keyspaceCounts.dropped.has(index.keyspace)) index.evict();
  else index.forget();
}

function followControls(storeState: StoreState, source: Source, output: number): void {
  const { controls } = storeState;
  for (const [place, { offset, length, body }] of source.hint.controls.entries()) {
    const record = readControl(body, 0, length);
    const slot = controls.find(record);
    const copy = source.controlCopies.get(place);
    if (slot === undefined) continue;
    controls.left(slot, source.segment.header.number, copy === undefined ? 0 : output);
    const current = slot.segment === source.segment.header.number && slot.offset === offset;
    if (current && copy !== undefined) Object.assign(slot, { segment: output, ...copy });
    else if (current) controls.forget(record);
    else if (copy !== undefined) storeState.markDead(output, copy.length);
    else slot.copies--;
  }
}
