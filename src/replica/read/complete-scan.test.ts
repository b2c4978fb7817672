// Goal: a job finds every key on a cold disk, while the main thread stays free for clients.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../../platform/testing/memory-page-cache.ts";
import { scanPage } from "./complete-scan.ts";

const names = Array.from({ length: 300 }, (_, n) => `key${n}`).sort();

async function coldNode() {
  const disk = new MemoryDisk();
  const opened = await openTestNode(disk);
  await opened.run("mset", ...names.flatMap((name) => [name, "v"]));
  await opened.node.engine.evictAll();
  disk.pageCache = new MemoryPageCache();
  const replica = replicaOf(opened);
  const scan = () => scanPage(replica, replica.databases.ids[0], 0n);
  return { node: opened.node, pageCache: disk.pageCache, scan };
}

test("complete scan: other threads read the records of a page together", async () => {
  const { node, pageCache, scan } = await coldNode();
  const { cursor, keys } = await scan();
  expect([cursor, keys.map(String).sort()]).toEqual([0n, names]);
  expect(pageCache.blockingReads).toBe(0);
  expect(pageCache.rounds).toBeLessThan(names.length / 10);
  await node.close();
});

test("complete scan: it fails if the node stops during a disk read", async () => {
  const { node, pageCache, scan } = await coldNode();
  pageCache.hold(true);
  const outcome = scan().catch((error) => error.code);
  const closed = node.close();
  pageCache.hold(false);
  await closed;
  expect(await outcome).toBe("NODE_STOPPING");
});
