// Goal: on a full disk files can be retired repeatedly, and a backup made of hard links stays
// unchanged.
import { linkSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { LogIndex } from "../../../base/brand.ts";
import { NodeDisk } from "../../../platform/disk/disk.ts";
import { systemScheduler as scheduler } from "../../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { appendNumbered, identity, openOn } from "../testing/segments.ts";
import { openSegmentLog } from "./open.ts";

test("log: retiring files again on a full disk fails with LOG_DISK_FULL", async () => {
  const disk = new MemoryDisk();
  const log = openOn(disk);
  await appendNumbered(log, 1, [100]);
  disk.fail("create", "ENOSPC", Number.POSITIVE_INFINITY, (path) => path.endsWith("next.tmp"));
  const full = { code: "LOG_DISK_FULL" };
  await expect(log.clear(2 as LogIndex)).rejects.toMatchObject(full);
  disk.fail("create", "ENOSPC", Number.POSITIVE_INFINITY);
  await log.retireFiles();
  await expect(log.clear(2 as LogIndex)).rejects.toMatchObject(full);
  disk.clearFaults();
  await log.clear(2 as LogIndex);
  expect(await appendNumbered(log, 2, [100])).toMatchObject([{ error: null, index: 2 }]);
  await log.close();
});

for (const linked of [".log", ".free"])
  test(`log: a hard link to a ${linked} file is not overwritten`, async () => {
    const folder = mkdtempSync(join(tmpdir(), "strongroom-log-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const directory = join(folder, "log");
    const copy = join(folder, "copy");
    const limits = { fileBytes: 32 * 1024, batchBytesMax: 16 * 1024, freeFilesMax: 2 };
    const disk = new NodeDisk();
    const log = openSegmentLog({ disk, directory, scheduler, limits, ...identity });
    await appendNumbered(log, 1, Array(15).fill(5000));
    if (linked === ".free") await log.truncate(log.last);
    const names = readdirSync(directory).filter((name) => name.endsWith(linked));
    // Without the active file and the prepared one.
    const closed = names.slice(0, 2);
    mkdirSync(copy);
    for (const name of closed) linkSync(join(directory, name), join(copy, name));
    const bytes = () => closed.map((name) => readFileSync(join(copy, name)));
    const before = bytes();
    expect(before.length).toBe(2);
    for (let n = 0; n < 15; n++) {
      await appendNumbered(log, log.last + 1, [5000]);
      await log.truncate(log.last);
    }
    await log.close();
    expect(bytes().map((now, at) => now.equals(before[at]!))).toEqual([true, true]);
  });
