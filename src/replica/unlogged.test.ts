// Goal: PFCOUNT caches its result in the replicated value once, and later calls need no log entry.
// The cached value and the limit of the sparse encoding survive a crash.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { Args } from "../state/commands/args.ts";
import { pfcount } from "../state/commands/hyperloglog/pfcount.ts";

test("engine: PFCOUNT changes the value once, and a crash keeps the change", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  const { engine } = node.node;
  const changesNothing = (...keys: string[]): boolean =>
    engine.changesNothing({}, pfcount, 0, Args.of(...keys));
  await node.run("pfadd", "h", "a", "b");
  await node.run("set", "s", "x");
  expect([changesNothing("h"), changesNothing("none"), changesNothing("h", "none")]).toEqual([
    false,
    true,
    true,
  ]);
  expect(changesNothing("s")).toBe(true);
  const before = await node.run("get", "h");
  expect(await node.run("pfcount", "h")).toBe(":2\r\n");
  expect(changesNothing("h")).toBe(true);
  const counted = await node.run("get", "h");
  expect(counted).not.toBe(before);
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  const again = await openTestNode(crashed);
  expect(await again.run("get", "h")).toBe(counted);
  await again.node.close();
});

test("engine: hll-sparse-max-bytes decides when a HyperLogLog becomes dense", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await node.run("pfadd", "h", "a", "b", "c");
  await node.node.engine.sharedSettings.set(new Map([["hll-sparse-max-bytes", "20"]]));
  expect(await node.run("pfdebug", "encoding", "h")).toBe("+sparse\r\n");
  await node.node.close();
  const again = await openTestNode(disk);
  await again.run("pfadd", "h", "d");
  expect(await again.run("pfdebug", "encoding", "h")).toBe("+dense\r\n");
  expect(await again.run("pfcount", "h")).toBe(":4\r\n");
  await again.node.close();
});
