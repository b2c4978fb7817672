// Goal: a start reports each entry that it replays, ends when it is asked to, and can skip an
// entry.
// Method: the node is killed with entries that only its log has.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { openTestNode } from "./testing/harness.ts";

const calm = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };

/** The entries up to `last` set the keys a, b and c. */
async function killed(): Promise<{ disk: MemoryDisk; last: number }> {
  const first = new MemoryDisk();
  const node = await openTestNode(first, calm);
  for (const key of ["a", "b", "c"]) await node.run("set", key, "1");
  const result = { disk: first.fork({ kind: "kept" }), last: node.node.status().appliedIndex };
  await node.node.close();
  return result;
}

test("replay: a start reports its entries, and can be stopped without a loss", async () => {
  const { disk, last } = await killed();
  const seen: number[] = [];
  const replaying = (index: number, end: number): void => void seen.push(end - index);
  const stopping = (): boolean => seen.length > 0;
  await expect(openTestNode(disk, calm, { replaying, stopping })).rejects.toMatchObject({
    code: "NODE_STOPPING",
  });
  expect(seen).toHaveLength(1);
  const node = await openTestNode(disk, calm, { replaying });
  expect(seen.slice(-3)).toEqual([2, 1, 0]);
  expect(node.node.status().appliedIndex).toBeGreaterThan(last);
  expect(await node.run("dbsize")).toBe(":3\r\n");
  await node.node.close();
});

test("replay: a start skips the named entry and no other, also if the setting stays", async () => {
  const { disk, last } = await killed();
  await expect(openTestNode(disk, { skipEntry: last + 1 })).rejects.toMatchObject({
    code: "KEY_SKIP_REFUSED",
  });
  for (const skipEntry of [last - 1, last - 1, undefined]) {
    const node = await openTestNode(disk, { ...calm, skipEntry });
    expect(await node.run("mget", "a", "b", "c")).toBe("*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n1\r\n");
    expect(node.node.keys.history().filter(({ kind }) => kind === "skip")).toHaveLength(1);
    await node.node.close();
  }
});
