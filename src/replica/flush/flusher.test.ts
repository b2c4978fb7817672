// Goal: neither the store nor the recorded position gets ahead of the log, and the log keeps its
// entries until the store has synced them.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { replicaOf } from "../../backup/write/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";

async function valueAfterPowerCut(disk: MemoryDisk): Promise<string> {
  const { node, run } = await openTestNode(disk.fork({ kind: "dropped" }));
  return run("get", "k").finally(() => node.close());
}

test("flush: an entry that the log could not write is neither stored nor recorded", async () => {
  const disk = new MemoryDisk();
  const opened = await openTestNode(disk, { appendfsync: "everysec" });
  disk.fail("write", "ENOSPC", Infinity, (path) => path.includes("/log/"));
  await opened.run("set", "k", "v");
  await replicaOf(opened).notePosition();
  await expect(replicaOf(opened).flusher.flush()).rejects.toThrow("STORE_DISK_FULL");
  expect(await valueAfterPowerCut(disk)).toBe("$-1\r\n");
  disk.clearFaults();
  await opened.node.close();
});

test("flush: a failed sync of the store is reported, and loses no write", async () => {
  const disk = new MemoryDisk();
  const { node, run } = await openTestNode(disk);
  await run("set", "k", "v");
  disk.fail("sync", "EIO", 1, (path) => path.endsWith(".segment"));
  await expect(node.checkpoint()).rejects.toThrow("STORE_WRITE_FAILED");
  await node.close();
  expect(await valueAfterPowerCut(disk)).toBe("$1\r\nv\r\n");
});

test("flush: writers of many new keys wait until the run before them is written", {
  tags: "slow",
}, async () => {
  const opened = await openTestNode(new MemoryDisk(), { cacheBytes: 1 << 29 });
  const { store, engine } = replicaOf(opened);
  const flush = store.flush.bind(store);
  const busy: boolean[] = [];
  vi.spyOn(store, "flush").mockImplementationOnce(async (run, commit, onStep) => {
    for (let part = 0; part < 14; part++) {
      busy.push(engine.busy);
      await opened.run("mset", ...Array.from({ length: 20_000 }, (_, n) => `${part}:${n}`));
    }
    await flush(run, commit, () => {
      busy.push(engine.busy);
      onStep?.("index");
      busy.push(engine.busy);
    });
    await opened.run("flushall");
  });
  await opened.node.checkpoint();
  expect(busy).toEqual([...Array(14).fill(false), true, false]);
  await opened.node.close();
});
