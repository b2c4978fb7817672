// Goal: after a restart, the data returns to the cache by itself if it fits, and no key is lost or
// brought back on the way.
// Method: reopen a node whose records are only on disk, and start its jobs by hand.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../platform/testing/memory-page-cache.ts";
import { until } from "../platform/testing/wait.ts";
import { LuaEngine } from "../state/lua/engine.ts";
import type { NodeOptions } from "./api/api.ts";
import type { Replica } from "./replica.ts";

const keys = 1500;

/** Reopens a node with `keys` strings and a hash with pages. */
async function restarted(valueBytes: number, options: Partial<NodeOptions> = {}) {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk, { flushBytes: 1 << 20 });
  const numbers = Array.from({ length: keys }, (_, n) => n);
  await first.run("mset", ...numbers.flatMap((n) => [`key:${n}`, `${n}`.padEnd(valueBytes, ".")]));
  await first.run("hset", "hash", ...numbers.flatMap((n) => [`field:${n}`, "value"]));
  await first.node.close();
  const node = await openTestNode(disk, { cacheWarmup: "on", ...options });
  const replica: Replica = Reflect.get(node.node, "replica");
  return { disk, node, replica, resident: replica.databases.resident };
}

async function runsOfScript(node: TestNode): Promise<number> {
  const runs = vi.spyOn(LuaEngine.prototype, "run");
  const read = "return redis.call('get', KEYS[1] .. ARGV[1])";
  expect(await node.run("eval", read, "1", "key:", "299")).toContain("299");
  const count = runs.mock.calls.length;
  runs.mockRestore();
  return count;
}

test("warm-up: all records return to the cache, so that scripts run once", async () => {
  const { node, resident } = await restarted(10);
  await until(() => resident.holds === "all");
  expect(await runsOfScript(node)).toBe(1);
  for (let n = 0; n < keys; n++) expect(await node.run("get", `key:${n}`)).toContain(`\n${n}.`);
  expect(await node.run("hvals", "hash")).toMatch(new RegExp(`^\\*${keys}\r`));
  await node.node.close();
});

test("warm-up: the main thread never waits for the disk", async () => {
  const { disk, node, resident } = await restarted(10);
  const pageCache = new MemoryPageCache();
  disk.pageCache = pageCache;
  await until(() => resident.holds === "all");
  expect(pageCache.blockingReads).toBe(0);
  expect(pageCache.fetches).toBeGreaterThan(keys);
  expect(resident.entries.count).toBeGreaterThan(keys);
  await node.node.close();
});

test("warm-up: it keeps the changes that are made while it runs", async () => {
  const { node, replica, resident } = await restarted(10, { flushIntervalMs: 60_000 });
  await node.run("set", "key:1", "new");
  await node.run("del", "key:2");
  replica.jobs.tick();
  await node.run("set", "key:3", "newer");
  await until(() => resident.holds === "all");
  await node.node.engine.checkpoint();
  const expected = "*3\r\n$3\r\nnew\r\n$-1\r\n$5\r\nnewer\r\n";
  expect(await node.run("mget", "key:1", "key:2", "key:3")).toBe(expected);
  await node.node.close();
});

test("warm-up: after an eviction in the middle, the cache is not taken as complete", async () => {
  const { node, replica, resident } = await restarted(10);
  const { scanRecords } = replica.store;
  let scans = 0;
  vi.spyOn(replica.store, "scanRecords").mockImplementation((...call) => {
    if (++scans === 2) resident.evictAll();
    return scanRecords.apply(replica.store, call);
  });
  await until(() => scans === 2);
  for (let n = 0; n < keys; n++) expect(await node.run("exists", `key:${n}`)).toBe(":1\r\n");
  await node.node.engine.checkpoint();
  expect(resident.holds).toBe("some");
  await node.node.close();
});

test("warm-up: an unreadable record is not taken as absent; the others are loaded", async () => {
  const { node, replica, resident } = await restarted(10);
  vi.spyOn(replica.store, "get").mockImplementationOnce(() => {
    throw new StrongroomError("STORE_READ_FAILED");
  });
  replica.jobs.tick();
  await until(() => resident.holds !== "loading");
  expect(resident.holds).toBe("some");
  expect(resident.entries.count).toBeGreaterThan(keys);
  await node.node.close();
});

test("warm-up: compressed values cannot make the cache exceed its limit", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk, { compress: true, flushBytes: 1 << 20 });
  // Unlike a long string, a long element is a single record.
  const value = "x".repeat(256 << 10);
  for (let n = 0; n < 100; n++) await first.run("rpush", "list", value);
  await first.node.close();
  const cacheBytes = 8 << 20;
  const { node } = await openTestNode(disk, { cacheWarmup: "on", cacheBytes });
  const { jobs, databases }: Replica = Reflect.get(node, "replica");
  const { resident } = databases;
  const { adopt } = resident;
  let peakBytes = 0;
  vi.spyOn(resident, "adopt").mockImplementation((record) => {
    adopt.call(resident, record);
    peakBytes = Math.max(peakBytes, resident.bytes);
  });
  jobs.tick();
  await until(() => peakBytes > 0 && resident.holds === "some");
  expect(peakBytes).toBeLessThan(cacheBytes);
  await node.close();
});

test("warm-up: long values are loaded in several steps, and none is left out", {
  tags: "slow",
}, async () => {
  const { disk, node, resident } = await restarted(16 << 10, { cacheBytes: 128 << 20 });
  const pageCache = new MemoryPageCache();
  disk.pageCache = pageCache;
  await until(() => resident.holds === "all");
  expect(pageCache.blockingReads).toBe(0);
  const names = Array.from({ length: keys }, (_, n) => `key:${n}`);
  expect(await node.run("exists", ...names)).toBe(`:${keys}\r\n`);
  await node.node.close();
});

test.for([
  ["data that does not fit", 300, { cacheBytes: 256 << 10 }],
  ["a node with --cache-warmup off", 10, { cacheWarmup: "off" }],
] as const)("warm-up: it leaves %s alone", async ([, valueBytes, options]) => {
  const { node, replica, resident } = await restarted(valueBytes, options);
  replica.jobs.tick();
  expect(resident.holds).toBe("some");
  expect(await runsOfScript(node)).toBe(2);
  await node.node.close();
});
