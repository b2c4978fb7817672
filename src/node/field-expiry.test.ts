// Goal: a node removes due fields by itself, also those on disk after a restart, and forgets the
// names of deleted hashes before it re-encrypts.
// Method: a node on an in-memory disk.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { openTestNode } from "./testing/harness.ts";

test("field expiry: hashes that nobody reads disappear with their last field", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  for (let n = 0; n < 200; n++)
    await first.run("hsetex", `h${n}`, "PX", "700", "FIELDS", "1", "f", "v");
  await first.run("hset", "kept", "stays", "1", "goes", "2");
  await first.run("hpexpire", "kept", "700", "FIELDS", "1", "goes");
  await first.run("rename", "kept", "renamed");
  await first.node.close();
  const { node, run, alarms } = await openTestNode(disk);
  await until(async () => (await run("dbsize")) === ":1\r\n");
  await until(async () => (await run("hlen", "renamed")) === ":1\r\n");
  expect(alarms).toEqual([]);
  await node.close();
});
