// Goal: what a node relies on after its start survives a power failure.

// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { closeAll, TestCluster } from "../cluster/testing/nodes.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { isUsed, joiningPath } from "../replica/files/data-directory.ts";
import { openTestNode } from "./testing/harness.ts";

test("start: a write whose sync failed is durable once it is served from a full disk", async () => {
  const disk = new MemoryDisk({ direct: false });
  const first = await openTestNode(disk);
  await first.run("set", "k", "old");
  await first.node.checkpoint();
  disk.fail("sync", "EIO", Infinity, (path) => path.includes("/log/"));
  expect(await first.run("set", "k", "new")).toMatch(/^-/);
  await first.node.close();
  disk.clearFaults();
  vi.spyOn(disk, "freeBytes").mockReturnValue(0);
  const full = await openTestNode(disk);
  const later = await openTestNode(disk.fork({ kind: "dropped" }));
  for (const { run } of [full, later]) expect(await run("get", "k")).toContain("new");
  await closeAll([full, later]);
});

test("start: each directory is marked as used, and that of a new member as joining", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a")];
  // Until the leader has updated the document, another node would count as a founder.
  await until(() => /applied_index": [1-9]/.test(String(cluster.storage.document)));
  nodes.push(await cluster.open("b"));
  const found = [...cluster.disks.values()].map((disk) => disk.fork({ kind: "dropped" }));
  expect(found.map((disk) => isUsed(disk, "/data"))).toEqual([true, true]);
  expect(found.map((disk) => disk.status(joiningPath("/data")) !== null)).toEqual([false, true]);
  await closeAll(nodes);
});
