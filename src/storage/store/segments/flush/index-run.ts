/**
 * Adds the records of a durable run to the index. A large index does not fit into the CPU caches,
 * so cache misses dominate the cost. Records are therefore indexed in shard order: by the addon in
 * batches, or one by one after their slots have been prefetched together.
 * @module
 */
import type { Scheduler } from "../../../../base/ports.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { type IndexRecords, nativeIndexRecords } from "../../../../platform/native/slots.ts";
import { shardBits, shardCount } from "../index/shard.ts";
import type { Segment, StoreState } from "../state/store-state.ts";
import { placeRow } from "../worker/run-progress.ts";

/** Records indexed per event loop tick: less than 1 ms. */
const manyRecords = 4096;
const singleRecords = 512;
/** Number of integers per row of `PlaceMany`. */
const row = 5;

/** A run and the locations of its records. */
interface IndexedRun {
  readonly segment: Segment;
  /** The frames of the run, from offset 0. */
  readonly buffer: Buffer;
  readonly places: Uint32Array;
  /** Offset in `buffer` of each record's body. */
  readonly bodies: Uint32Array;
  /** Record numbers, sorted by index shard. */
  readonly order: Uint32Array;
}

/**
 * @param buffer - The run's memory after the segment writer has processed it.
 * @param places - Locations of the frames, from `RunProgress.places`.
 */
export async function indexRun(
  storeState: StoreState,
  segment: Segment,
  buffer: Buffer,
  places: Uint32Array,
  scheduler: Scheduler,
  native: IndexRecords | null = nativeIndexRecords,
): Promise<void> {
  const bodies = bodiesOf(segment, buffer, places);
  const indexing = { segment, buffer, places, bodies, order: byShard(places) };
  const slice = native === null ? singleRecords : manyRecords;
  const rows = new Uint32Array(Math.min(slice, bodies.length) * row);
  for (let from = 0; from < bodies.length; from += slice) {
    if (from > 0) await scheduler.yieldNow();
    const end = Math.min(from + slice, bodies.length);
    if (native === null) placeEach(storeState, indexing, from, end);
    else placeMany(storeState, indexing, from, end, rows, native);
  }
}

function placeMany(
  storeState: StoreState,
  placing: IndexedRun,
  from: number,
  end: number,
  rows: Uint32Array,
  native: IndexRecords,
): void {
  const { segment, buffer, places, bodies, order } = placing;
  const { index } = storeState;
  for (let n = from, at = 0; n < end; n++, at += row) {
    const record = order[n];
    rows[at] = bodies[record];
    rows[at + 1] = places[record * placeRow];
    rows[at + 2] = places[record * placeRow + 1];
    rows[at + 3] = 0;
  }
  const { words, capacity, generation } = index.shards;
  // Records of a dropped keyspace are dead, which the addon does not know. JavaScript indexes them
  // while slots of such a keyspace remain.
  if (!index.keyspaceCounts.sweeping)
    native(words, capacity, generation, buffer, segment.header.number, rows, end - from);
  for (let n = from, at = 0; n < end; n++, at += row) {
    const length = rows[at + 2];
    const what = rows[at + 3];
    if (what === 0) {
      storeState.placeRecord(segment, buffer, rows[at], rows[at + 1], length);
      continue;
    }
    storeState.indexed(segment, length, rows[at + 4], rows[at + 1]);
    index.count(rows[at], what, length, rows[at + 1]);
  }
}

function placeEach(storeState: StoreState, placing: IndexedRun, from: number, end: number): void {
  const { segment, buffer, places, bodies, order } = placing;
  for (let n = from; n < end; n++) {
    const record = order[n];
    const offset = places[record * placeRow];
    const length = places[record * placeRow + 1];
    storeState.placeRecord(segment, buffer, bodies[record], offset, length);
  }
}

/** The writer leaves the frames of a sealed run in memory exactly as they appear in the segment. */
function bodiesOf(segment: Segment, buffer: Buffer, places: Uint32Array): Uint32Array {
  const bodies = new Uint32Array(places.length / placeRow);
  const sealed = segment.header.keyId !== 0;
  for (let record = 0, at = 0; record < bodies.length; record++) {
    const length = sealed ? places[record * placeRow + 1] : buffer.readUInt32BE(at);
    bodies[record] = at + frameHeaderBytes;
    at += frameHeaderBytes + length;
  }
  return bodies;
}

/** Sorts records by the index shard of their keys, so that each shard stays in the CPU cache. */
function byShard(places: Uint32Array): Uint32Array {
  const starts = new Uint32Array(shardCount + 1);
  for (let at = 0; at < places.length; at += placeRow) starts[shardOf(places, at) + 1]!++;
  for (let shard = 0; shard < shardCount; shard++) starts[shard + 1]! += starts[shard];
  const order = new Uint32Array(places.length / placeRow);
  for (let record = 0; record < order.length; record++)
    order[starts[shardOf(places, record * placeRow)]!++] = record;
  return order;
}

const shardOf = (places: Uint32Array, at: number): number => places[at + 2] >>> (32 - shardBits);
