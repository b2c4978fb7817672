// Goal: the addon indexes a batch of records exactly as JavaScript indexes them one by one.
// Method: runs of random puts, tombstones and control records. Keys repeat, even within a run, with
// and without expiry, between marks and dropped keyspaces.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { keyRecord } from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { loadNative } from "../../../../platform/native/native.ts";
import { nativeIndexRecords } from "../../../../platform/native/slots.ts";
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
import { slotRoot } from "../index/shard.ts";
import { StoreState } from "../state/store-state.ts";
import { indexRun } from "./index-run.ts";

function sweep(storeState: StoreState): void {
  while (!storeState.sweepDropped(50));
}

/** Returns the index and the counts after each step. */
async function play(steps: readonly Step[], native: typeof nativeIndexRecords) {
  const storeState = new StoreState(false);
  for (const [n, { records, marked, dropped }] of steps.entries()) {
    const one = segment(n + 1);
    storeState.segments.set(n + 1, one);
    for (const [key, exists] of marked)
      storeState.index.mark(keys[key]!, 0, keyspaceOf(key), exists);
    if (dropped && n >= 2) storeState.dropKeyspace(8);
    if (dropped && n >= 3) sweep(storeState);
    const { buffer, places } = build(records);
    await indexRun(storeState, one, buffer, places, scheduler, native);
    storeState.index.shards.check();
  }
  return seen(storeState);
}

describe("with the addon", { tags: "addon" }, () => {
  test("index run: a native batch gives the same index as single records", {
    tags: "slow",
  }, async () => {
    const steps = fc.array(stepOf(keys.length), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(steps, async (drawn) => {
        expect(await play(drawn, nativeIndexRecords)).toEqual(await play(drawn, null));
      }),
      { numRuns: 60 },
    );
  });

  test("index run: the addon is used again after the slots of a dropped keyspace", async () => {
    const storeState = new StoreState(false);
    let calls = 0;
    const counting: typeof nativeIndexRecords = (...all) => {
      calls++;
      nativeIndexRecords?.(...all);
    };
    const placed = async (number: number) => {
      const one = segment(number);
      storeState.segments.set(number, one);
      const put = { kind: "put", role: keyRecord, expireAt: 0, bytes: 8 } as const;
      const { buffer, places } = build([1, 2, 3].map((key) => ({ key, ...put })));
      await indexRun(storeState, one, buffer, places, scheduler, counting);
      return calls;
    };
    expect(await placed(1)).toBe(1);
    storeState.dropKeyspace(8);
    expect(await placed(2)).toBe(1);
    sweep(storeState);
    expect(await placed(3)).toBe(2);
    // All records of keys 1 and 3 are dead; the newest record of key 2 is live.
    const dead = [1, 2, 3].map((number) => storeState.segment(number).deadBytes);
    const { recordBytes } = storeState.segment(1);
    expect(dead).toEqual([recordBytes, recordBytes, (recordBytes / 3) * 2]);
    expect(storeState.index.shards.total).toBe(1);
  });

  test("index run: a shard that was reallocated is found at its new address", async () => {
    const storeState = new StoreState(false);
    const { index } = storeState;
    const all = Buffer.concat(keys);
    const put = { key: 0, kind: "put", role: keyRecord, expireAt: 0, bytes: 8 } as const;
    index.place(all, 0, 1, 4096, 8, keyspaceOf(0), slotRoot, 0, 0);
    for (let number = 1; number < 150; number++) {
      storeState.segments.set(number, segment(number));
      index.place(all, number * 32, number, 4096, 8, keyspaceOf(0), slotRoot, 0, number);
      const { buffer, places } = build([put]);
      await indexRun(storeState, segment(number), buffer, places, scheduler);
      expect(index.find(all, 0)).toBe(true);
      expect(index.segment).toBe(number);
    }
    index.shards.check();
  });

  test("index run: native calls ignore offsets outside the run, the table or the shards", () => {
    const { indexRecords } = loadNative()!;
    const { shards } = new StoreState(false).index;
    const { buffer } = build([{ key: 1, kind: "put", role: keyRecord, expireAt: 0, bytes: 8 }]);
    const { words, capacity, generation } = shards;
    const place = (body: number, count: number) => {
      const rows = Uint32Array.of(body, 0, 8, 0, 0);
      indexRecords(words, capacity, generation, buffer, 1, rows, count);
    };
    place(frameHeaderBytes, 1);
    expect(() => place(buffer.length - 45, 1)).toThrow(RangeError);
    expect(() => place(0xffff_ffff, 1)).toThrow(RangeError);
    expect(() => place(frameHeaderBytes, 2)).toThrow(RangeError);
    const row = new Uint32Array(5);
    expect(() => indexRecords(words, new Uint32Array(1023), generation, buffer, 1, row, 1)).toThrow(
      RangeError,
    );
    row[0] = frameHeaderBytes;
    expect(() => indexRecords([], capacity, -1, buffer, 1, row, 1)).toThrow(TypeError);
    expect(() => loadNative()!.cachePrefetchSlots([], capacity, -2, buffer, 0, 16, 1)).toThrow(
      TypeError,
    );
    // The capacity is larger than the shard: the search ends at the end of the array.
    const wrong = new Uint32Array(1024).fill(0xffff_ffff);
    const rows = Uint32Array.of(frameHeaderBytes, 0, 8, 9, 9);
    indexRecords(words, wrong, generation, buffer, 1, rows, 1);
    expect(rows[3]).toBe(0);
  });
});

test("index run: prefetching slots changes nothing and stops after the last key", () => {
  const { index } = new StoreState(false);
  const all = Buffer.concat(keys);
  for (let key = 0; key < 200; key++)
    index.place(all, key * 16, 1, key, 8, keyspaceOf(key), slotRoot, 0, key);
  const before = index.shards.words.map((words) => Array.from(words));
  for (const [at, stride, count] of [
    [0, 16, 300],
    [0, 16, 0],
    [1, 7, 4000],
    [all.length - 15, 16, 1],
    [all.length, 16, 64],
  ] as const)
    index.cachePrefetch(all, at, stride, count);
  expect(index.shards.words.map((words) => Array.from(words))).toEqual(before);
});
