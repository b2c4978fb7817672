// Goal: the counts of prefixes cover all databases, whether the keys are in memory or on disk.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { TestQueues } from "../sqs/testing/harness.ts";
import { countKeys } from "./key-counts.ts";

test("key counts: the parts add up, and a key with two prefixes is one key", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("MSET", ...Array.from({ length: 300 }, (_, n) => [`a:${n}`, "v"]).flat());
  await first.run("MSET", "a:b:1", "v", "other", "v");
  await first.run("MOVE", "a:b:1", "15");
  await first.node.close();
  const { node } = await openTestNode(disk);
  const prefixes = ["a:", "a:b:", "none:"].map((text) => Buffer.from(text));
  const sums = [0, 0, 0, 0];
  for (let at = { database: 0, cursor: 0, done: false }; !at.done;) {
    const part = await countKeys(node, { ...at, prefixes }, 1);
    for (const [n, keys] of [...part.keys, part.total].entries()) sums[n] += keys;
    at = part;
  }
  expect(sums).toEqual([301, 1, 0, 301]);
  await node.close();
});

test("key counts: a queue counts under the name by which an erasure finds it", async () => {
  await using sqs = await new TestQueues().open();
  for (const name of ["kept", "tenant-1", "tenant-2"]) await sqs.create(name);
  const request = { prefixes: [Buffer.from("sqs:tenant-")], database: 0, cursor: 0 };
  expect(await countKeys(sqs.test.node, request)).toMatchObject({ keys: [2], done: true });
});
