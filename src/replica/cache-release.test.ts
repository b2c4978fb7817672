// Goal: the cache gives up its memory without further writes, and loses no change on the way.
// Method: fill a node, and then empty it or lower its limit.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { Replica } from "./replica.ts";

const keys = 50_000;
const options = { cacheBytes: 256 << 20, flushBytes: 16 << 20, segmentBytes: 64 << 20 };

async function filled() {
  const disk = new MemoryDisk();
  const rig = await openTestNode(disk, options);
  for (let from = 0; from < keys; from += 1000) {
    const pairs = Array.from({ length: 1000 }, (_, n) => [`key:${from + n}`, "v".repeat(350)]);
    await rig.run("mset", ...pairs.flat());
  }
  await rig.node.checkpoint();
  const replica: Replica = Reflect.get(rig.node, "replica");
  const { entries } = replica.databases.resident;
  expect(entries.arena.pieces.length).toBeGreaterThan(1);
  const isSmall = (): boolean => entries.top < keys / 2 && entries.arena.pieces.length === 1;
  return { ...rig, disk, replica, isSmall };
}

test("cache release: FLUSHALL frees the memory without another write", async () => {
  const { node, run, isSmall } = await filled();
  await run("flushall");
  await until(isSmall);
  await node.close();
});

test("cache release: a lower limit frees the memory, and keeps unflushed changes", async () => {
  const { node, run, disk, replica, isSmall } = await filled();
  const { store } = replica;
  const flush = store.flush.bind(store);
  const slowFlush = vi.spyOn(store, "flush").mockImplementationOnce(async (...call) => {
    await until(isSmall);
    await flush(...call);
  });
  await run("set", "new:flushing", "1");
  const checkpoint = node.checkpoint();
  await until(() => slowFlush.mock.calls.length > 0);
  await run("set", "new:dirty", "2");
  await run("del", `key:${keys - 1}`);
  await run("scan", "0");
  replica.node.settings.set("cache-bytes", String(4 << 20));
  const listed = until(() => replica.databases.resident.entries.top < keys).then(() =>
    run("keys", "new:*"),
  );
  await checkpoint;
  expect(await listed).toMatch(/^\*2\r/);
  await node.checkpoint();
  await node.engine.evictAll();
  expect(replica.databases.resident.entries.count).toBe(0);
  await node.close();
  const again = await openTestNode(disk, options);
  expect(await again.run("exists", "new:flushing", "new:dirty")).toBe(":2\r\n");
  expect(await again.run("dbsize")).toBe(`:${keys + 1}\r\n`);
  await again.node.close();
});
