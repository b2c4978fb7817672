// Goal: the number of databases is durable state that only grows, and the new databases are like
// the first 16. Flushes cannot use up their ids unnoticed.
// Method: a node on an in-memory disk, with scripts that select a database.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { keyspaceIdsMax } from "../state/keyspace/databases.ts";
import { replicaOf } from "./restore/testing/rig.ts";
import { openTestNode } from "./testing/harness.ts";

const getIn = "redis.call('select', ARGV[1]) return redis.call('get', 'k')";

test("databases: more than 16 keep their keys through SWAPDB and a restart", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("set", "k", "v");
  expect(await first.run("copy", "k", "k", "db", "16")).toMatch(/out of range/);
  await first.node.engine.sharedSettings.set(new Map([["databases", "256"]]));
  expect(await first.run("move", "k", "255")).toBe(":1\r\n");
  expect(await first.run("swapdb", "255", "200")).toBe("+OK\r\n");
  await first.node.engine.sharedSettings.set(new Map([["databases", "16"]]));
  await first.node.engine.checkpoint();
  await first.node.close();
  const { node, run } = await openTestNode(disk);
  expect(node.engine.statistics.databases().map(({ db, keys }) => [db, keys])).toEqual([[200, 1]]);
  expect(await run("eval", getIn, "0", "200")).toBe("$1\r\nv\r\n");
  expect(await run("eval", getIn, "0", "256")).toMatch(/out of range/);
  await run("flushall");
  expect(await run("eval", getIn, "0", "200")).toBe("$-1\r\n");
  await node.close();
});

test("databases: the keys of a flushed one are not live again after a restart", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.node.engine.sharedSettings.set(new Map([["databases", "32"]]));
  await first.run("set", "k", "v");
  await first.run("move", "k", "20");
  await first.node.checkpoint();
  const { store } = replicaOf(first);
  const stored = store.liveRecords([]);
  // The node stops before the compactor has removed the record.
  vi.spyOn(store, "dropKeyspace").mockReturnValue();
  await first.run("flushall");
  await first.node.close();
  const second = await openTestNode(disk);
  expect(replicaOf(second).store.liveRecords([])).toBe(stored - 1);
  await second.node.close();
});

test("databases: after the last id, a flush fails as a whole, and the node restarts", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  expect(first.node.status().nearLimits).toBeUndefined();
  replicaOf(first).databases.nextId = keyspaceIdsMax - 17;
  expect(await first.run("flushall")).toBe("+OK\r\n");
  await first.run("set", "k", "v");
  await first.node.close();
  const { node, run } = await openTestNode(disk);
  expect(node.status().nearLimits).toEqual(["flushes"]);
  expect(await run("flushall")).toMatch(/^-ERR .* nothing was deleted/);
  expect(await run("dbsize")).toBe(":1\r\n");
  expect(await run("flushdb")).toBe("+OK\r\n");
  expect(await run("flushdb")).toMatch(/^-ERR .* nothing was deleted/);
  await node.close();
});
