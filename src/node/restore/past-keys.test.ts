// Goal: reading earlier keys never takes the node's last memory, and is not refused while it fits.
// Method: a node with 192 MiB, whose measured size the test chooses.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { readPastKeys } from "./past-keys.ts";
import { BackupRig, replicaOf, shipped } from "./testing/rig.ts";

async function open() {
  const disk = new MemoryDisk();
  const rig = new BackupRig(new MemoryObjects());
  const test = await rig.open(disk, {}, { memoryBytes: 192 << 20 });
  onTestFinished(() => test.node.close());
  await shipped(test);
  await test.run("set", "small", "v");
  await test.run("set", "large", "v".repeat(1 << 20));
  await shipped(test);
  const { node } = replicaOf(test);
  /** @param usedMib - Gets the number of earlier measurements. */
  const read = (key: string, usedMib: (count: number) => number) =>
    rig.planned({}, async (_, { source }) => {
      let count = 0;
      const usedBytes = () => usedMib(count++) << 20;
      const parts = { node, source, erasure: test.node.erasure, timeline: "", usedBytes };
      const wanted = { database: 0, keys: [Buffer.from(key)], prefixes: [] };
      const found: string[] = [];
      await readPastKeys(parts, { ...wanted, target: { by: "newest" } }, async (page) => {
        for (const one of page.keys) page.requireRoomFor(one);
        found.push(...page.keys.map(String));
      });
      return { found, count };
    });
  return { test, read, hasLeftovers: () => disk.list(node.options.dataDir).includes("past") };
}

const refusal = expect.objectContaining({ code: "PAST_MEMORY_FULL" });

test("past keys: a replay ends at any step at which memory runs short", {
  tags: "slow",
}, async () => {
  const { test, read, hasLeftovers } = await open();
  const { found, count } = await read("small", () => 167);
  expect(found).toEqual(["small"]);
  expect(count).toBeGreaterThan(4);
  for (let step = 0; step < count; step++) {
    await expect(read("small", (at) => (at < step ? 100 : 168))).rejects.toEqual(refusal);
    expect(hasLeftovers()).toBe(false);
  }
  expect(await test.run("set", "small", "w")).toBe("+OK\r\n");
});

test("past keys: a large value needs room for its copies", async () => {
  const { read } = await open();
  await expect(read("large", () => 167)).rejects.toEqual(refusal);
  expect((await read("large", () => 160)).found).toEqual(["large"]);
});
