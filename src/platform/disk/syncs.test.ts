// Goal: every sync of the real disk reaches the operating system, in the right order, and no
// failed or short call passes for a success.
import fs from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { systemRandom } from "../crypto/random.ts";
import { checkDurability, diskOf } from "../testing/durability.ts";
import { diskError } from "../testing/memory-file.ts";
import {
  checkSystemCalls,
  intercept,
  replacementCalls,
  testDirectory,
} from "../testing/system-calls.ts";
import { NodeDisk } from "./disk.ts";
import { ScratchDisk } from "./scratch.ts";

const disk = new NodeDisk();
const data = Buffer.from("new");
const syncs = {
  sync: (file: DiskFile) => file.sync(),
  syncAsync: (file: DiskFile) => promisify(file.syncAsync).call(file),
};

async function writeSynced(on: Disk, path: string, sync: (file: DiskFile) => unknown) {
  const file = on.open(path, { mode: "create" });
  try {
    file.write(data, 0);
    await sync(file);
  } finally {
    file.close();
  }
}

test.for(Object.entries(syncs))("disk: %s waits for the kernel", ([, sync]) =>
  checkSystemCalls(
    async (root) => () => writeSynced(disk, join(root, "a"), sync),
    ["sync a, 3 bytes"],
  ),
);

test.for(["replaceFile", "replaceFileAsync"] as const)("disk: %s syncs around the rename", (how) =>
  checkSystemCalls(
    async (root) => () => disk[how](join(root, "a"), data),
    replacementCalls("a", 3),
  ),
);

test("disk: each new directory is synced in its parent", () =>
  checkSystemCalls(
    async (root) => () => disk.makeDirectory(join(root, "a/b")),
    ["sync ./", "sync a/"],
  ));

test("disk: a file system that cannot sync directories is reported", () => {
  using _ = intercept(fs, "fsyncSync", () => {
    throw diskError("EINVAL", "");
  });
  expect(() => disk.syncDirectory(testDirectory())).toThrow("EINVAL");
});

test.for(["off", "on", "refused"])("disk: dsync opens with O_DSYNC, with direct I/O %s", (how) => {
  const { O_DIRECT = 0, O_DSYNC } = fs.constants;
  const path = join(testDirectory(), "log");
  let flags = 0;
  using _ = intercept(fs, "openSync", (open, args) => {
    flags = args[1] as number;
    if (how === "refused" && (flags & O_DIRECT) !== 0) throw diskError("EINVAL", path);
    return open(...args);
  });
  for (const mode of ["create", "write"] as const) {
    const file = disk.open(path, { mode, direct: how !== "off", dsync: true });
    file.close();
    expect([flags & O_DSYNC, file.direct]).toEqual([O_DSYNC, (flags & O_DIRECT) !== 0]);
  }
});

test("disk: a short write is continued, and a failed one is reported", async () => {
  const path = join(testDirectory(), "a");
  const file = disk.open(path, { mode: "create" });
  const readOnly = disk.open(path, { mode: "read" });
  using held = new DisposableStack();
  for (const one of [file, readOnly]) held.defer(() => one.close());
  for (const name of ["write", "writeSync"])
    held.use(intercept(fs, name, (write, args) => write(...args.with(3, 1))));
  file.write(data, 0);
  await promisify(file.writeAsync).call(file, data, 3);
  expect(String(disk.readFile(path))).toBe("newnew");
  expect(() => readOnly.write(data, 0)).toThrow("EBADF");
  await expect(promisify(file.writeAsync).call(readOnly, data, 0)).rejects.toThrow("EBADF");
});

test.for(Object.entries(syncs))("scratch: %s reaches the disk below", ([, sync]) => {
  const scratchOn = (inner: Disk) =>
    new ScratchDisk(inner, systemRandom, { directory: "/space", key: Buffer.alloc(32, 1) });
  return checkDurability({
    disk: diskOf({ "/space/": "" }),
    async run(inner) {
      const scratch = scratchOn(inner);
      await scratch.replaceFileAsync("/space/b", data);
      await writeSynced(scratch, "/space/a", sync);
      scratch.syncDirectory("/space");
    },
    check: (found, { isDone }) =>
      isDone && expect(scratchOn(found).readFile("/space/a")).toEqual(data),
  });
});

test("disk: a directory whose name could not be synced is not left for the next attempt", () => {
  const root = testDirectory();
  using _ = intercept(fs, "fsyncSync", () => {
    throw diskError("EIO", root);
  });
  expect(() => disk.makeDirectory(join(root, "a"))).toThrow("EIO");
  expect(disk.list(root)).toEqual([]);
});
