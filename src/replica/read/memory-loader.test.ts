// Goal: scripts run once, not twice, as soon as all records are in memory, also after a restart.
// Method: count the runs of a script on a node whose records were only on disk.
import { expect, test, vi } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { LuaEngine } from "../../state/lua/engine.ts";

const read = "return redis.call('get', KEYS[1] .. ARGV[1])";

/** A disk with a few hundred keys, and a hash with pages. */
async function filledDisk(valueBytes = 10): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  for (let n = 0; n < 300; n++) {
    await node.run("set", `key:${n}`, `${n}`.padEnd(valueBytes, "."));
    await node.run("hset", "hash", `field:${n}`, `${n}`.padEnd(30, "."));
  }
  await node.node.engine.checkpoint();
  await node.node.close();
  return disk;
}

/** Runs scripts, and counts how often the interpreter ran the last one. */
async function runsOfLast(node: TestNode, scripts: number): Promise<number> {
  for (let n = 1; n < scripts; n++) await node.run("eval", read, "1", "key:", "1");
  const runs = vi.spyOn(LuaEngine.prototype, "run");
  expect(await node.run("eval", read, "1", "key:", "299")).toContain("299");
  const count = runs.mock.calls.length;
  runs.mockRestore();
  return count;
}

test("memory: once all records are in memory, scripts run once", async () => {
  const node = await openTestNode(await filledDisk());
  expect(await runsOfLast(node, 1)).toBe(2);
  expect(await runsOfLast(node, 60)).toBe(1);
  const all = "return #redis.call('hgetall', KEYS[1])";
  expect(await node.run("eval", all, "1", "hash")).toBe(":600\r\n");
  await node.node.engine.evictAll();
  expect(await runsOfLast(node, 1)).toBe(2);
  expect(await runsOfLast(node, 60)).toBe(1);
  await node.node.close();
});

test("memory: records that do not fit are not loaded", async () => {
  const node = await openTestNode(await filledDisk(1000), { cacheBytes: 256 << 10 });
  expect(await runsOfLast(node, 60)).toBe(2);
  await node.node.close();
});
