// Goal: the status names the reason while writes are refused, and notices by itself when they work
// again, so that a load balancer that sent no more clients sends them again.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { caughtUp, openWithBackup, replicaOf } from "../backup/write/testing/rig.ts";
import type { Clock } from "../base/ports.ts";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";

const refused = ({ node }: TestNode): string => node.status().writesRefused ?? "";

test("status: a full disk is reported until there is room, without another write", async () => {
  const disk = new MemoryDisk();
  const subject = await openTestNode(disk, { logFileBytes: 1 << 20 });
  expect(await subject.run("set", "k", "v")).toBe("+OK\r\n");
  expect(refused(subject)).toBe("");
  disk.capacityBytes = 0;
  let reply = "+OK\r\n";
  for (let at = 0; reply === "+OK\r\n" && at < 4000; at++)
    reply = await subject.run("set", `k${at}`, "x".repeat(9000));
  expect(reply).toMatch(/DISK_FULL/);
  expect(refused(subject)).toMatch(/^\[(LOG|NODE|STORE)_DISK_FULL\] .*free/);
  await pause(500);
  expect(refused(subject)).toMatch(/DISK_FULL/);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await until(() => refused(subject) === "");
  expect(await subject.run("set", "k", "w")).toBe("+OK\r\n");
  await subject.node.close();
});

test("status: an old copy of the data is reported until the clock is trusted", async () => {
  const disk = new MemoryDisk();
  const clock: Clock & { wall: number } = {
    wall: 1_800_000_000_000,
    nowMs: () => clock.wall,
    monotonicMs: () => performance.now(),
    sinceBootMs: () => performance.now(),
  };
  const first = await openTestNode(disk, {}, clock);
  await first.run("set", "k", "v");
  await first.node.close();
  clock.wall += 1000 * 3_600_000;
  const second = await openTestNode(disk, {}, clock);
  // Nobody has tried to write yet.
  expect(refused(second)).toMatch(
    /^\[NODE_CLOCK_AHEAD\] .*1000.0 hours.* CONFIG SET clock trusted$/,
  );
  expect(second.node.engine.settings.set("clock", "trusted")).toBeNull();
  expect(refused(second)).toBe("");
  await second.node.close();
});

test("status: a closed replica does not read the backup's rows from its store", async () => {
  const subject = await openWithBackup(new MemoryDisk(), new MemoryObjects());
  await caughtUp(subject);
  await subject.node.engine.evictAll();
  await subject.node.close();
  // A member can close a replica before it has ever needed these rows.
  Object.assign(replicaOf(subject).databases.backup, { rows: null });
  expect(subject.node.status().backup?.timeline).toBe("");
});
