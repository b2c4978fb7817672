// Goal: after a power failure, the result of a restore or an export is complete, or recognizably
// unfinished. Once the command has succeeded, it is complete.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import {
  checkDurability,
  checkPowerCuts,
  diskOf,
  textAt,
} from "../../platform/testing/durability.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { folders, isUsed } from "../../replica/files/data-directory.ts";
import { smallOptions } from "../testing/harness.ts";
import { exportRdb } from "./export.ts";
import { NewDirectory, requireVacant } from "./new-directory.ts";
import { BackupRig, shipped } from "./testing/rig.ts";

const isMarked = (disk: MemoryDisk): boolean => disk.status("/data/restoring") !== null;

async function backedUp(): Promise<BackupRig> {
  const rig = new BackupRig(new MemoryObjects());
  const node = await rig.open(new MemoryDisk());
  await node.run("set", "key", "value");
  await node.run("ft.create", "index", "schema", "title", "text");
  await shipped(node);
  await node.node.close();
  return rig;
}

test("restore: the marker is the first file to appear, and the last to go", () =>
  checkDurability({
    disk: new MemoryDisk(),
    run(disk) {
      using directory = new NewDirectory(disk, "/data");
      for (const name of ["a", "b"]) disk.replaceFile(`/data/${name}`, Buffer.of(1));
      directory.keep();
    },
    check(found, { isDone }) {
      const names = found.list("/data").filter((name) => name !== "lock");
      if (isDone || (!isMarked(found) && names.length > 0))
        expect([names, isUsed(found, "/data")]).toEqual([["a", "b"], true]);
    },
  }));

test("restore: one that fails deletes its data before its marker", () =>
  checkPowerCuts({
    disk: new MemoryDisk(),
    run(disk) {
      using _ = new NewDirectory(disk, "/data");
      disk.replaceFile("/data/a", Buffer.of(1));
    },
    check: (found) => isMarked(found) || expect(found.list("/data")).not.toContain("a"),
  }));

test("restore: a member's directory is final when it loses the marker", async () => {
  const rig = await backedUp();
  let restored = new MemoryDisk();
  await checkPowerCuts({
    disk: restored,
    async run(disk) {
      restored = await rig.restore({ cluster: true }, disk);
    },
    at: (operation, path) => operation === "unlink" && path === "/data/restoring",
    check(found, { isDone }) {
      if (isDone || !isMarked(found)) expect(found.contents()).toEqual(restored.contents());
    },
  });
});

test("export: the file gets its name only when it and the indexes are durable", async () => {
  const rig = await backedUp();
  const request = { ...smallOptions, file: "/space/out", dialect: "redis" } as const;
  const run = (disk: MemoryDisk) =>
    rig.planned({}, (cuts, deps) => exportRdb({ ...request, cuts }, { ...deps, disk }));
  await expect(run(new MemoryDisk())).rejects.toThrow("ENOENT");
  const planted = diskOf({ [`${request.file}.restoring`]: "" });
  await expect(run(planted)).rejects.toThrow("RESTORE_TARGET_UNSAFE");
  await checkDurability({
    disk: diskOf({ "/space/": "" }),
    run,
    at: (_, path) => !path.includes(".restoring"),
    check(found, { isDone }) {
      if (!isDone && found.status(request.file) === null) return;
      expect(textAt(found, request.file)).toMatch(/^REDIS.*value\xff.{8}$/s);
      expect(textAt(found, `${request.file}.indexes`)).toEqual(expect.stringMatching("FT.CREATE"));
    },
  });
});

test("new directory: a power cut while it is removed does not block the next restore", () =>
  checkPowerCuts({
    disk: diskOf({ [`/new/${folders.restoring}`]: "", [`/new/${folders.downloaded}/part`]: "x" }),
    run: (disk) => new NewDirectory(disk, "/new")[Symbol.dispose](),
    check: (found) => requireVacant(found, "/new"),
  }));
