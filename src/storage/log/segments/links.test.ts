// Goal: if a file that is awaiting reuse is replaced with a link, the log does not write through
// the link, and keeps working.
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { NodeDisk } from "../../../platform/disk/disk.ts";
import { systemScheduler as scheduler } from "../../../platform/process/scheduler.ts";
import { appendNumbered, identity } from "../testing/segments.ts";
import { openSegmentLog } from "./open.ts";

test("integrity: the log writes no other file through a link that was put into it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-log-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const directory = join(folder, "log");
  const outside = join(folder, "outside");
  writeFileSync(outside, "kept");
  const limits = { fileBytes: 32 * 1024, batchBytesMax: 16 * 1024, freeFilesMax: 2 };
  const log = openSegmentLog({ disk: new NodeDisk(), directory, scheduler, limits, ...identity });
  await appendNumbered(log, 1, Array(15).fill(5000));
  await log.truncate(log.last);
  const free = readdirSync(directory).filter((name) => name.endsWith(".free"));
  expect(free.length).toBeGreaterThan(0);
  for (const name of free) {
    rmSync(join(directory, name));
    symlinkSync(outside, join(directory, name));
  }
  for (let n = 0; n < 15; n++)
    expect(await appendNumbered(log, log.last + 1, [5000])).toMatchObject([{ error: null }]);
  await log.close();
  expect(readFileSync(outside, "utf8")).toBe("kept");
});
