// Goal: a refused start closes everything that it opened, whatever step refuses it. A start
// serves only durable entries.
// Method: the start fails at one read after the other, and the test counts the open files. The log
// holds entries after the last flush, so that every step has work to do.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import type { DiskFile } from "../base/ports.ts";
import { openSingle, storeValue } from "../key-management/testing/group.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { closeAll } from "./checks.ts";
import { copy } from "./testing/folders.ts";
import { openTestNode } from "./testing/harness.ts";

/** Returns the paths of all open files, the newest last. */
function openFilesOf(disk: MemoryDisk): string[] {
  const paths: string[] = [];
  const open = disk.open.bind(disk);
  disk.open = (path, options): DiskFile => {
    const file = open(path, options);
    const close = file.close.bind(file);
    paths.push(path);
    file.close = () => {
      const at = paths.lastIndexOf(path);
      if (at >= 0) paths.splice(at, 1);
      close();
    };
    return file;
  };
  return paths;
}

test("start: after a failure at any read no file stays open", async () => {
  const first = new MemoryDisk();
  const node = await openTestNode(first, { flushIntervalMs: 1e9 });
  await node.run("set", "old", "1");
  await node.node.checkpoint();
  await node.run("set", "new", "2");
  const disk = first.fork({ kind: "kept" });
  await node.node.close();
  const files = openFilesOf(disk);
  let refused = 0;
  for (let served = false; !served; refused++) {
    let reads = 0;
    disk.fail("read", "EIO", 1, () => reads++ === refused);
    const again = await openTestNode(disk).catch((error: { code: string }) => {
      expect(error.code).toMatch(/^[A-Z_]+$/);
      return null;
    });
    disk.clearFaults();
    served = reads <= refused;
    if (served) expect(await again?.run("get", "new")).toBe("$1\r\n2\r\n");
    await again?.node.close();
    expect([refused, files]).toEqual([refused, []]);
  }
  expect(refused).toBeGreaterThan(5);
});

test("start: everything is closed in reverse order, also after a failure to close", async () => {
  const closed: number[] = [];
  const closers = [1, 2, 3, 4].map((n) => async () => {
    closed.push(n);
    if (n > 2) throw new Error(`close ${n}`);
  });
  await expect(closeAll(closers)).rejects.toThrow("close 4");
  expect(closed).toEqual([4, 3, 2, 1]);
});

test("start: a value that is served from a full disk survives a power cut", async () => {
  const disk = new MemoryDisk({ direct: false });
  const first = await openSingle({}, {}, disk);
  await storeValue(first);
  // The failed sync leaves the entry visible, but not durable.
  disk.fail("sync", "EIO", 1, (path) => path.startsWith("/data/log/"));
  await first.run("set", "k", "w").catch(() => {});
  await first.node.close().catch(() => {});
  const read = async (from: MemoryDisk) => (await openSingle({}, {}, from)).run("get", "k");
  expect(await read(disk.fork({ kind: "dropped" }))).toBe("$1\r\nv\r\n");
  disk.capacityBytes = 0;
  expect(await read(disk)).toBe("$1\r\nw\r\n");
  expect(await read(disk.fork({ kind: "dropped" }))).toBe("$1\r\nw\r\n");
});

test("start: no database is created inside another, but one that is there opens", async () => {
  const disk = new MemoryDisk();
  const openAt = async (dataDir: string) => (await openTestNode(disk, { dataDir })).node.close();
  await openAt("/data");
  const before = disk.list("/data");
  for (const path of ["/data/cache", "/data/store/a/b"])
    await expect(openAt(path)).rejects.toThrow(`[DATA_DIR_NESTED] ${path} is in /data`);
  expect(disk.list("/data")).toEqual(before);
  await openAt("/data-2");
  copy(disk, "/data-2", "/data/old");
  await openAt("/data/old");
});
