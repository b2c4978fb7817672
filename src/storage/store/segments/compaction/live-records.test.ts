// Goal: the native batch functions classify and relocate records exactly as the JavaScript code
// does.
// Method: random runs; one of their segments is compacted while the next run is indexed.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { keyRecord, kindControl } from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { loadNative } from "../../../../platform/native/native.ts";
import {
  type ClassifyRecords,
  nativeClassifyRecords,
  nativeRelocateRecords,
  type RelocateRecords,
} from "../../../../platform/native/slots.ts";
import {
  build,
  keys,
  keyspaceOf,
  type Step,
  scheduler,
  seen,
  segment,
  stepOf,
} from "../../testing/drawn.ts";
import { indexRun } from "../flush/index-run.ts";
import { HintEntries, hintEntryBytes, hintLengthAt } from "../format/hint.ts";
import { StoreState } from "../state/store-state.ts";
import { placeRow } from "../worker/run-progress.ts";
import { findLiveRecords } from "./live-records.ts";
import { relocateRecords, type Source } from "./relocate.ts";

/** Indexes the run of a step as segment `number`. @returns The source for a compaction of it. */
async function place(storeState: StoreState, number: number, { records, marked, dropped }: Step) {
  const one = segment(number);
  storeState.segments.set(number, one);
  for (const [key, exists] of marked) storeState.index.mark(keys[key]!, 0, keyspaceOf(key), exists);
  if (dropped && number >= 3) storeState.dropKeyspace(8);
  if (dropped && number >= 4) while (!storeState.sweepDropped(50));
  const { buffer, places } = build(records);
  await indexRun(storeState, one, buffer, places, scheduler);
  return sourceOf(one, buffer, places);
}

function sourceOf(one: Source["segment"], buffer: Buffer, places: Uint32Array): Source {
  const hint = new HintEntries();
  for (let at = 0, n = 0; n < places.length; n += placeRow) {
    const length = places[n + 1]!;
    const body = at + frameHeaderBytes;
    if (buffer[body] !== kindControl) hint.add(buffer, body, length, places[n]!);
    at = body + length;
  }
  const { records } = hint;
  return {
    segment: one,
    hint: { entries: Buffer.from(hint.view()), records, controls: [], proofs: Buffer.alloc(0) },
    fates: new Uint8Array(records),
    copies: new Uint32Array(records * 2),
    controlCopies: new Map(),
  };
}

interface Ways {
  readonly judge: ClassifyRecords | null;
  readonly follow: RelocateRecords | null;
}

/** Compacts two segments, starting with `victim`, while the last run is indexed. */
async function play(steps: readonly Step[], victim: number, nowMs: number, ways: Ways) {
  const storeState = new StoreState(false);
  const sources: Source[] = [];
  for (const [n, one] of steps.slice(0, -1).entries())
    sources.push(await place(storeState, n + 1, one));
  const { index } = storeState;
  const at = victim % sources.length;
  const chosen = [sources[at]!, sources[(at + 1) % sources.length]!];
  const verdicts = [];
  for (const source of chosen) {
    const { hint, fates, copies } = source;
    const live = await findLiveRecords(
      index,
      source,
      { durableMs: () => nowMs },
      scheduler,
      ways.judge,
    );
    verdicts.push(Array.from(live), Array.from(fates));
    for (const [n, record] of live.entries()) {
      const length = hint.entries.readUInt32BE(record * hintEntryBytes + hintLengthAt);
      copies.set([8192 * verdicts.length + n, length], record * 2);
    }
  }
  storeState.segments.set(100, segment(100));
  await place(storeState, steps.length, steps.at(-1)!);
  for (const source of chosen)
    await relocateRecords(storeState, source, 100, scheduler, ways.follow);
  index.shards.check();
  return { verdicts, after: seen(storeState) };
}

/** Repeated runs of this step differ only in their segment numbers. */
const sameKey: Step = {
  records: [{ key: 1, kind: "put", role: keyRecord, expireAt: 0, bytes: 8 }],
  marked: [],
  dropped: false,
};
const native: Ways = { judge: nativeClassifyRecords, follow: nativeRelocateRecords };
const single: Ways = { judge: null, follow: null };

describe("with the addon", { tags: "addon" }, () => {
  test("live records: the addon classifies and relocates like the JavaScript code", {
    tags: "slow",
  }, async () => {
    const steps = fc.array(stepOf(20), { minLength: 3, maxLength: 6 });
    const now = fc.constantFrom(0, 1, 1500, 2 ** 50);
    await fc.assert(
      fc.property(steps, fc.nat(), now, async (drawn, victim, nowMs) => {
        const expected = await play(drawn, victim, nowMs, single);
        expect(await play(drawn, victim, nowMs, native)).toEqual(expected);
      }),
      { numRuns: 60, examples: [[[sameKey, sameKey, sameKey], 0, 0]] },
    );
  });

  test("live records: a dropped keyspace is forgotten once its last record is gone", async () => {
    const storeState = new StoreState(false);
    const put = { kind: "put", role: keyRecord, expireAt: 0, bytes: 8 } as const;
    const records = [1, 2, 3].map((key) => ({ key, ...put }));
    const source = await place(storeState, 1, { records, marked: [], dropped: false });
    const { index } = storeState;
    storeState.dropKeyspace(8);
    while (!storeState.sweepDropped(50));
    expect(index.keyspaceCounts.dropped).toEqual(new Set([8]));
    let calls = 0;
    const counting: ClassifyRecords = (...all) => {
      calls++;
      nativeClassifyRecords?.(...all);
    };
    const live = await findLiveRecords(index, source, { durableMs: () => 1 }, scheduler, counting);
    expect([calls, Array.from(live)]).toEqual([1, [1]]);
    source.copies.set([4096, 62], 2);
    storeState.segments.set(100, segment(100));
    await relocateRecords(storeState, source, 100, scheduler);
    storeState.forgetDropped();
    expect(index.keyspaceCounts.dropped).toEqual(new Set());
    expect([7, 8].map((id) => index.keyspaceCounts.records(id))).toEqual([1, 0]);
    expect(index.find(keys[2] as Buffer, 0) && index.segment).toBe(100);
  });

  test("live records: native calls ignore ranges outside hint, fates and copies", () => {
    const { classifyRecords, relocateRecords } = loadNative()!;
    const { words, capacity, generation } = new StoreState(false).index.shards;
    const entries = new Uint8Array(2 * hintEntryBytes);
    const judge = (order: number[], fates = new Uint8Array(2)) =>
      classifyRecords(words, capacity, generation, entries, fates, Uint32Array.from(order));
    const followed = (copies: Uint32Array) => {
      const order = Uint32Array.of(1, 2, 0, 2);
      relocateRecords(words, capacity, generation, entries, new Uint8Array(2), copies, order);
    };
    judge([1, 0, 0, 2]);
    judge([1, 0, 3, 2]);
    judge([1, 0, 0xffff_ffff, 0]);
    followed(new Uint32Array(4));
    expect(() => judge([1, 0, 0, 3], new Uint8Array(3))).toThrow(RangeError);
    expect(() => judge([1, 0, 0, 2], new Uint8Array(1))).toThrow(RangeError);
    expect(() => judge([1, 0, 0, 0xffff_ffff])).toThrow(RangeError);
    expect(() => judge([1, 0, 0])).toThrow(RangeError);
    expect(() => followed(new Uint32Array(3))).toThrow(RangeError);
  });
});
