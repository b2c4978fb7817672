// Goal: a flush waits only while clients overwrite the same keys, because it then writes less.
// Unflushed log entries are bounded, too.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";

const flushBytes = 64 << 10;
const value = "v".repeat(1000);

/** Returns a function that reports whether a flush has finished since this call. */
function watch(node: TestNode): () => boolean {
  const { durableIndex } = node.node.status();
  return () => node.node.status().durableIndex > durableIndex;
}

/** Opens a node that flushes only because of the amount of changes. */
async function open(bytes = flushBytes): Promise<{ node: TestNode; flushed: () => boolean }> {
  const limits = { flushBytes: bytes, flushIntervalMs: 100_000, cacheBytes: 4 << 20 };
  const node = await openTestNode(new MemoryDisk(), limits);
  await node.node.checkpoint();
  return { node, flushed: watch(node) };
}

async function settle(node: TestNode): Promise<void> {
  await node.run("set", "last", "1");
  for (let turn = 0; turn < 20; turn++) await pause(1);
}

test("flushing: starts at its limit when every change is to another key", async () => {
  const { node, flushed } = await open();
  for (let n = 0; n < 100; n++) await node.run("set", `k${n}`, value);
  await settle(node);
  await until(flushed);
  await node.node.close();
});

test("flushing: starts earlier once the cache is made smaller", { tags: "slow" }, async () => {
  const limits = { flushBytes: 4 << 20, flushIntervalMs: 100_000, cacheBytes: 64 << 20 };
  const node = await openTestNode(new MemoryDisk(), limits);
  await node.node.checkpoint();
  const flushed = watch(node);
  for (let n = 0; n < 700; n++) await node.run("set", `k${n}`, value);
  await settle(node);
  expect(flushed()).toBe(false);
  expect(node.node.engine.settings.set("cache-bytes", String(4 << 20))).toBe(null);
  await settle(node);
  await until(flushed);
  await node.node.close();
});

test("flushing: waits while keys are overwritten, up to a limit of the log", async () => {
  const { node, flushed } = await open();
  const write = (n: number): Promise<string> => node.run("set", `k${n}`, value);
  for (let n = 0; n < 100; n++) await write(n % 25);
  for (let n = 0; n < 150; n++) await write(n % 75);
  await settle(node);
  expect(flushed()).toBe(false);
  const { bytes } = node.node.status().log;
  expect(bytes).toBeGreaterThan(4 * flushBytes);
  for (let n = 0; n < 150; n++) await write(n % 75);
  await settle(node);
  await until(flushed);
  expect(await node.run("get", "k74")).toContain(value);
  await node.node.close();
});

test("flushing: in a full cache it waits only while the cache has room for its run", {
  tags: "slow",
}, async () => {
  const { node } = await open(4 * flushBytes);
  for (let n = 0; n < 4000; n++) await node.run("set", `k${n}`, value);
  await node.node.checkpoint();
  const { bytes, limit } = node.node.status().resident;
  expect(bytes / limit).toBeGreaterThan(0.95);
  expect(bytes / limit).toBeLessThanOrEqual(1);
  const flushed = watch(node);
  // Every eighth write overwrites a key. The changes pass the flush limit, then an eighth of the
  // cache.
  const write = (n: number): Promise<string> => node.run("set", `k${n - (n >> 3)}`, value);
  for (let n = 0; n < 400; n++) await write(n);
  await settle(node);
  expect(flushed()).toBe(false);
  for (let n = 400; n < 800; n++) await write(n);
  await settle(node);
  await until(flushed);
  await node.node.close();
});

test("flushing: a large delayed run does not block writers while it is written", {
  tags: "slow",
}, async () => {
  const { node, flushed } = await open(8 * flushBytes);
  const { engine } = node.node;
  // The changes fill between a quarter and five eighths of the cache. Every eighth one overwrites a
  // key.
  const small = value.slice(0, 500);
  for (let n = 0; n < 2500; n++) await node.run("set", `k${n - (n >> 3)}`, small);
  expect(flushed()).toBe(false);
  let written = false;
  const flush = node.node.checkpoint().then(() => {
    written = true;
  });
  const waited: boolean[] = [];
  while (!written) {
    waited.push(engine.busy);
    await new Promise((done) => setImmediate(done));
  }
  await flush;
  expect(waited.length).toBeGreaterThan(3);
  expect(waited).not.toContain(true);
  await node.node.close();
});
