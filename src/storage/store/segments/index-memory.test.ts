// Goal: the index takes no more memory at a start than while serving, and gives memory back.
// Method: a store with 40,000 keys, half of them in two versions, and a spy on its shards.
// @module-tag slow

import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import { commitAt, putText, readText } from "../suite.ts";
import { TestKeys } from "../testing/keys.ts";
import { openTestStore, storeDirectory, testStoreOptions } from "../testing/world.ts";
import { Shards } from "./index/shard.ts";
import { loadSegmentStore, type SegmentStore } from "./store.ts";

const keyCount = 40_000;
const keys = new TestKeys();
const original = new MemoryDisk();
const copy = (): MemoryDisk => original.fork({ kind: "kept" });
let servingBytes = 0;

async function write(store: SegmentStore, from: number, count: number): Promise<void> {
  const run = store.newRun(count * 160);
  for (let n = from; n < from + count; n++) putText(run, `k${n % keyCount}`, String(n));
  await store.flush(run, commitAt(store.durable.number + 1));
}

beforeAll(async () => {
  const store = openTestStore(original, keys, { primitives: loadPrimitives() });
  for (let from = 0; from < keyCount * 1.5; from += 10_000) await write(store, from, 10_000);
  servingBytes = store.indexBytes;
  await store.close();
}, 60_000);

test("index memory: a start reserves room for the keys, not for their old versions", async () => {
  const reserve = vi.spyOn(Shards.prototype, "reserve");
  onTestFinished(() => reserve.mockRestore());
  const store = openTestStore(copy(), keys);
  expect(reserve.mock.calls[0][0] / keyCount).toBeCloseTo(1, 1);
  // Shards this small differ much from their average.
  expect(store.indexBytes / servingBytes).toBeLessThan(1.1);
  expect([store.liveRecords([]), readText(store, "k1")]).toEqual([keyCount, "40001"]);
  await store.close();
  expect(store.indexBytes).toBe(0);
  expect(() => readText(store, "k1")).toThrow("STORE_CLOSED");
  expect(() => store.scan(1, 0n, 1, () => {})).toThrow("STORE_CLOSED");
  expect(() => store.scanRecords(0n, 1, () => {})).toThrow("STORE_CLOSED");
  expect(() => store.expiryOf(Buffer.alloc(16), 0)).toThrow("STORE_CLOSED");
  expect(() => store.random(1, 0.5)).toThrow("STORE_CLOSED");
});

test("index memory: loading pauses, reports its progress, and can be cancelled", async () => {
  const disk = copy();
  const hints = () => disk.list(storeDirectory).filter((name) => name.endsWith(".hint"));
  disk.unlink(`${storeDirectory}/${hints().sort()[1]}`);
  const options = testStoreOptions(disk, keys);
  const cancel = (): void => {
    throw new Error("cancelled");
  };
  await expect(loadSegmentStore(options, cancel)).rejects.toThrow("cancelled");
  const shares: number[] = [];
  const store = await loadSegmentStore(options, (done, total) => shares.push(done / total));
  expect(shares[0]).toBeLessThan(0.5);
  expect(shares.at(-1)).toBe(1);
  await store.settle();
  expect(hints()).toHaveLength(6);
  await store.close();
});

test("index memory: a dropped keyspace frees memory and disk without another write", async () => {
  const store = openTestStore(copy(), keys, { compactor: { idleBytes: 1 << 30 } });
  await write(store, 0, 12_000);
  await until(() => store.stats().compactions > 0);
  store.dropKeyspace(1);
  await until(() => store.stats().bytes === 0);
  expect([store.indexBytes, store.indexSlots]).toEqual([0, 0]);
  await store.close();
});

test("index memory: the shards grow at different times, and stay below 64 bytes per key", () => {
  for (let count = 1_000_000; count < 1_300_000; count += 50_000) {
    const shards = new Shards();
    shards.reserve(count);
    expect(shards.bytes / count).toBeLessThan(63);
    expect(shards.bytes / count).toBeGreaterThan(59);
    shards.clear();
  }
});
