// Goal: a small node makes writers wait earlier and returns unused memory; a larger one does not.
// Method: nodes in memory that are told how much memory they have.
// @module-tag virtual-time
import { expect, onTestFinished, test, vi } from "vitest";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause } from "../platform/testing/wait.ts";
import { Arena } from "../state/keyspace/resident/arena.ts";

const sizes = [
  [192, true],
  [512, false],
] as const;

async function start(mebibytes: number): Promise<TestNode> {
  const options = { cacheBytes: 16 << 20, segmentBytes: 8 << 20, logFileBytes: 8 << 20 };
  const opened = await openTestNode(new MemoryDisk(), options, { memoryBytes: mebibytes << 20 });
  onTestFinished(() => opened.node.close());
  return opened;
}

test.for(sizes)("%i MiB: writers wait behind 3 MB: %s", async ([mebibytes, waits]) => {
  const { node, run } = await start(mebibytes);
  const write = (key: string): Promise<string> => run("set", key, Buffer.alloc(1_000_000));
  const replies = [write("a"), write("b")];
  expect(node.engine.busy).toBe(false);
  replies.push(write("c"));
  expect(node.engine.busy).toBe(waits);
  expect(await Promise.all(replies)).toEqual(["+OK\r\n", "+OK\r\n", "+OK\r\n"]);
});

test.for(sizes)("%i MiB: the cache returns empty slabs: %s", async ([mebibytes, returns]) => {
  const released = vi.spyOn(Arena.prototype, "releaseEmptySlabs");
  onTestFinished(() => released.mockRestore());
  await start(mebibytes);
  await pause(1000);
  expect(released.mock.calls.length > 0).toBe(returns);
});
