// Goal: the backup never gets ahead of the log on the disk.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { BackupRig, shipped } from "../../node/restore/testing/rig.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { until } from "../../platform/testing/wait.ts";

test("backup: an entry that finds the log's disk full is uploaded only once it fits", async () => {
  const disk = new MemoryDisk();
  const options = { appendfsync: "everysec", flushIntervalMs: Infinity } as const;
  const opened = await new BackupRig(new MemoryObjects()).open(disk, options);
  const { node, run } = opened;
  await shipped(opened);
  disk.fail("write", "ENOSPC", Infinity, (path) => path.includes("/log/"));
  await run("set", "k", "v");
  const { appliedIndex } = node.status();
  const isShipped = () => (node.status().backup?.shippedIndex ?? 0) >= appliedIndex;
  const waits = vi.spyOn(node.engine.log, "untilDurable");
  await until(() => isShipped() || waits.mock.calls.length > 2);
  expect(isShipped()).toBe(false);
  disk.clearFaults();
  await until(isShipped);
  await node.close();
});
