// Goal: all disks meet the contract of the port: the real one with and without the addon, and the
// one in memory.
// @module-tag slow

import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { FileLock } from "../../base/ports.ts";
import { loadNative } from "../native/native.ts";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { NodeDisk } from "./disk.ts";
import { lockFile } from "./lock.ts";
import { diskSuite } from "./suite.ts";

function realDirectory() {
  const directory = mkdtempSync(join(tmpdir(), "strongroom-disk-"));
  return { directory, cleanUp: () => rmSync(directory, { recursive: true }) };
}

diskSuite("node, without the addon", () => ({ disk: new NodeDisk(null), ...realDirectory() }));

describe("with the addon", { tags: "addon" }, () => {
  diskSuite("node, with the addon", () => ({ disk: new NodeDisk(), ...realDirectory() }));
});

for (const direct of [true, false])
  diskSuite(`memory, ${direct ? "direct" : "buffered"}`, () => {
    const disk = new MemoryDisk({ direct });
    disk.makeDirectory("/data");
    return { disk, directory: "/data", cleanUp() {} };
  });

test("disk: released pages return to the system at once", { tags: "addon" }, () => {
  const disk = new NodeDisk();
  const memory = disk.alignedBuffer(64 << 20);
  memory.fill(1);
  const before = process.memoryUsage.rss();
  disk.releasePages(memory);
  expect(before - process.memoryUsage.rss()).toBeGreaterThan(56 << 20);
  expect(memory[5_000_000]).toBe(0);
});

test("disk: makeDirectory accepts a link to a directory", () => {
  const { directory, cleanUp } = realDirectory();
  const disk = new NodeDisk();
  disk.makeDirectory(join(directory, "real"));
  symlinkSync(join(directory, "real"), join(directory, "link"));
  disk.makeDirectory(join(directory, "link"));
  disk.makeDirectory(join(directory, "link", "a", "b"));
  expect(disk.status(join(directory, "real", "a", "b"))?.kind).toBe("directory");
  cleanUp();
});

test("disk: makeDirectory accepts a directory that another process has just created", () => {
  const { directory, cleanUp } = realDirectory();
  const path = join(directory, "state");
  class Overtaken extends NodeDisk {
    override makeDirectory(asked: string): void {
      if (asked === path) super.makeDirectory(asked);
      else new NodeDisk().makeDirectory(path);
    }
  }
  new Overtaken().makeDirectory(path);
  expect(new NodeDisk().status(path)?.kind).toBe("directory");
  cleanUp();
});

test("disk: readMany does not read a closed file whose descriptor was reused", () => {
  const { directory, cleanUp } = realDirectory();
  const disks = [
    { disk: new NodeDisk(), native: loadNative() !== null },
    { disk: new NodeDisk(null), native: false },
  ];
  for (const { disk, native } of disks) {
    const file = disk.open(join(directory, "a"), { mode: "create" });
    file.write(Buffer.alloc(8), 0);
    file.close();
    const rows = Uint32Array.of(0, 0, 8, 0, 0);
    const read = () => disk.readMany([file], Buffer.alloc(8), rows, 1);
    // Without the addon the row fails and the call succeeds.
    if (native) expect(read).toThrow();
    else read();
    expect(rows[4]).not.toBe(8);
    disk.unlink(join(directory, "a"));
  }
  cleanUp();
});

test("disk: a lock on a removed file does not count", { tags: "addon" }, () => {
  const native = loadNative()!;
  const { directory, cleanUp } = realDirectory();
  const path = join(directory, "lock");
  const first = lockFile(path, native);
  // Each time the first holder removes the file after the second one has opened it.
  let third: FileLock | null = null;
  const meanwhile = [
    () => first?.remove(),
    () => {
      third = lockFile(path, native);
    },
  ];
  const flock = (fd: number): number => {
    for (const happens of meanwhile.splice(0)) happens();
    return native.flock(fd);
  };
  const slow = { ...native, flock } as typeof native;
  expect(lockFile(path, slow)).toBeNull();
  expect(third).not.toBeNull();
  meanwhile.push(() => (third as FileLock | null)?.remove());
  const second = lockFile(path, slow);
  expect(second).not.toBeNull();
  expect(lockFile(path, native)).toBeNull();
  second?.release();
  cleanUp();
});

test("disk: a lock taken without the addon excludes one taken with it", () => {
  const { directory, cleanUp } = realDirectory();
  const lock = new NodeDisk(null).lock(join(directory, "lock"));
  expect(new NodeDisk().lock(join(directory, "lock"))).toBeNull();
  lock!.release();
  cleanUp();
});

test("disk: without the addon and the flock program, Perl takes the same lock", () => {
  const { directory, cleanUp } = realDirectory();
  const path = join(directory, "lock");
  symlinkSync("/usr/bin/perl", join(directory, "perl"));
  const { PATH } = process.env;
  onTestFinished(() => {
    process.env.PATH = PATH;
    cleanUp();
  });
  process.env.PATH = directory;
  const lock = lockFile(path, null);
  expect(lock).not.toBeNull();
  expect(lockFile(path, null)).toBeNull();
  process.env.PATH = PATH;
  expect(lockFile(path, loadNative())).toBeNull();
  lock?.release();
  process.env.PATH = join(directory, "none");
  expect(() => lockFile(path, null)).toThrow("DISK_LOCK_UNSUPPORTED");
});

test("disk: the holder of a deleted lock file does not remove its successor", () => {
  const { directory, cleanUp } = realDirectory();
  const path = join(directory, "lock");
  const disk = new NodeDisk();
  const first = disk.lock(path);
  disk.unlink(path);
  const second = disk.lock(path);
  first?.remove();
  expect(disk.lock(path)).toBeNull();
  second?.release();
  cleanUp();
});
