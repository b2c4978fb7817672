// Goal: a refused start leaves the directory as it found it, and never touches files of other
// programs or a directory that another node holds.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { lockDirectory } from "./directory-lock.ts";
import { openTestNode } from "./testing/harness.ts";

/** Files outside the state directory. */
const namesOf = (disk: MemoryDisk): string[] =>
  [...disk.contents().keys()].filter((path) => !path.startsWith("/state/")).sort();

async function refusal(disk: MemoryDisk, options: Partial<NodeOptions>): Promise<string> {
  try {
    await (await openTestNode(disk, options)).node.close();
    return "served";
  } catch (error) {
    return (error as { code: string }).code;
  }
}

test("locking: a refused start removes the lock and the directories that it created", async () => {
  const disk = new MemoryDisk();
  const options = { keks: [], dataDir: "/some/where/data" };
  expect(await refusal(disk, options)).toBe("KEK_NOT_CONFIGURED");
  expect([namesOf(disk), disk.list("/")]).toEqual([[], ["state"]]);
  disk.makeDirectory("/some/where");
  expect(await refusal(disk, options)).toBe("KEK_NOT_CONFIGURED");
  expect(disk.list("/some/where")).toEqual([]);
});

test("locking: a refused start keeps existing files and adds none", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  disk.open("/data/photo.jpg", { mode: "create" }).close();
  expect(await refusal(disk, {})).toBe("DATA_DIR_FOREIGN");
  expect(namesOf(disk)).toEqual(["/data/photo.jpg"]);
  disk.unlink("/data/photo.jpg");
  disk.lock("/data/lock")?.release();
  expect(await refusal(disk, { keks: [] })).toBe("KEK_NOT_CONFIGURED");
  expect(namesOf(disk)).toEqual(["/data/lock"]);
});

test("locking: the root of a volume with lost+found is accepted as a data directory", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data/lost+found");
  expect(await refusal(disk, {})).toBe("served");
  disk.makeDirectory("/other/lost+found");
  disk.makeDirectory("/other/photos");
  expect(await refusal(disk, { dataDir: "/other" })).toBe("DATA_DIR_FOREIGN");
});

test("locking: a start that created data keeps its lock file, even if it fails", async () => {
  const served = new MemoryDisk();
  await (await openTestNode(served)).node.close();
  expect(namesOf(served)).toContain("/data/lock");
  const disk = new MemoryDisk();
  disk.fail("create", "EIO", 1, (path) => path.includes("/log/"));
  expect(await refusal(disk, {})).toBe("LOG_WRITE_FAILED");
  expect(namesOf(disk)).toContain("/data/lock");
  expect(namesOf(disk)).toContain("/data/encryption/keys.json");
});

test("locking: only one node holds a directory, and undo keeps files of others", () => {
  const disk = new MemoryDisk();
  const first = lockDirectory(disk, "/a/data");
  expect(() => lockDirectory(disk, "/a/data")).toThrow("DATA_DIR_IN_USE");
  disk.makeDirectory("/a/data/store");
  first.undo();
  expect(disk.list("/a/data")).toEqual(["lock", "store"]);
  disk.removeDirectory("/a/data/store");
  const second = lockDirectory(disk, "/a/data");
  second.undo();
  expect(disk.list("/a/data")).toEqual(["lock"]);
});

test("locking: a directory that a refused start removes meanwhile is created again", () => {
  const disk = new MemoryDisk();
  const first = lockDirectory(disk, "/data");
  const lock = disk.lock.bind(disk);
  disk.lock = (path, mode) => {
    disk.lock = lock;
    first.undo();
    return lock(path, mode);
  };
  lockDirectory(disk, "/data").release();
  expect(disk.list("/data")).toEqual(["lock"]);
});
