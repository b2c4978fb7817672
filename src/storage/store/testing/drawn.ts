/**
 * Generates runs of random records over a few keys, and captures the whole state of a store, so
 * that tests can compare two implementations of a change.
 * @module
 */

import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { detachBuffer } from "../../../base/bytes.ts";
import type { Scheduler } from "../../../base/ports.ts";
import {
  collectionRecord,
  keyRecord,
  kindControl,
  pageRecord,
  physicalAt,
} from "../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../formats/files/framing.ts";
import type { Segment, StoreState } from "../segments/state/store-state.ts";
import { type RunMemory, SegmentRun } from "../segments/worker/run.ts";

/** Private memory, for runs that are not shared with a thread or written to a file. */
export const ownMemory: RunMemory = {
  alignedBuffer: (bytes) => Buffer.alloc(bytes),
  releasePages(buffer) {
    const whole = buffer.length === buffer.buffer.byteLength;
    if (whole) detachBuffer(buffer);
    return whole;
  },
};

/**
 * The keys lie in a few shards, so that these grow repeatedly. The first key is at the start of its
 * shard, whatever the shard's size.
 */
export const keys = Array.from({ length: 300 }, (_, i) => {
  if (i === 0) return Buffer.alloc(16);
  const key = createHash("sha256").update(String(i)).digest().subarray(0, 16);
  key[0] = i % 2 === 0 ? 0 : 0xff;
  return key;
});
export const keyspaceOf = (key: number): number => 7 + (key % 2);

const recordOf = (keyCount: number) =>
  fc.record({
    key: fc.nat(keyCount - 1),
    kind: fc.constantFrom("put", "put", "put", "tombstone", "control"),
    role: fc.constantFrom(pageRecord, keyRecord, keyRecord, collectionRecord),
    expireAt: fc.constantFrom(0, 0, 1, 1000, 1001, 2 ** 32 * 1000 - 1, 2 ** 32 * 1000, 2 ** 52),
    bytes: fc.nat(40),
  });
export type Drawn = ReturnType<typeof recordOf> extends fc.Arbitrary<infer T> ? T : never;

/** Generates a run over the first `keyCount` keys, and the marks and drops that precede it. */
export const stepOf = (keyCount: number) =>
  fc.record({
    records: fc.array(recordOf(keyCount), { maxLength: 200 }),
    marked: fc.array(fc.tuple(fc.nat(keyCount - 1), fc.boolean()), { maxLength: 20 }),
    dropped: fc.boolean(),
  });
export type Step = ReturnType<typeof stepOf> extends fc.Arbitrary<infer T> ? T : never;

/**
 * @returns The memory of a run that begins at offset 4096, and its places as the writer returns
 *   them.
 */
export function build(records: readonly Drawn[]): { buffer: Buffer; places: Uint32Array } {
  const run = new SegmentRun(ownMemory, 4096);
  for (const { key, kind, role, expireAt, bytes } of records) {
    const physical = keys[key]!;
    if (kind === "put") run.put(physical, 0, role, keyspaceOf(key), expireAt, 1n, bytes);
    else if (kind === "tombstone") run.tombstone(physical, 0, role, keyspaceOf(key), 1n);
    else run.control(1, false, physical, Buffer.alloc(bytes));
  }
  const places: number[] = [];
  for (let at = 0; at < run.bytes;) {
    const length = run.buffer.readUInt32BE(at);
    const body = at + frameHeaderBytes;
    const keyed = run.buffer[body] !== kindControl;
    places.push(4096 + at, length, keyed ? run.buffer.readUInt32BE(body + physicalAt) : 0);
    at += frameHeaderBytes + length;
  }
  return { buffer: run.buffer, places: Uint32Array.from(places) };
}

export function segment(number: number): Segment {
  const header = { number, keyId: 5 } as Segment["header"];
  const counts = { length: 0, records: 0, recordBytes: 0, deadBytes: 0, deadRecords: 0 };
  const rest = { closed: false, lastMac: Buffer.alloc(0), corruption: null, leaving: false };
  return { header, headerMac: Buffer.alloc(0), path: "", ...counts, ...rest };
}

export const scheduler = { yieldNow: async () => {} } as unknown as Scheduler;

/** Returns the whole state in a comparable form. */
export const seen = ({ index, segments, nextSequence }: StoreState) => ({
  words: index.shards.words.map((words) => Array.from(words)),
  total: index.shards.total,
  expiring: index.expiring,
  counts: [7, 8].map((keyspace) => ({ ...index.keyspaceCounts.of(keyspace) })),
  segments: [...segments.values()],
  nextSequence,
});
