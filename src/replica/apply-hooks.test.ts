// Goal: a node that ends its process after a failed entry first saves the acknowledged writes.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { openSingle } from "../key-management/testing/group.ts";
import { boot, idleWatchdog, poisonAppend, poisonKey } from "../node/testing/poison.ts";
import { throwBug } from "../platform/testing/bug.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";

/** Acknowledges a write and fails the next entry. @returns the disk at the moment of the kill. */
async function killedAfterWrite(breaksDisk: boolean): Promise<MemoryDisk> {
  const disk = boot(new MemoryDisk());
  const kill = vi.fn(() => disk.fork({ kind: "kept" }));
  const watchdog = { ...idleWatchdog, kill };
  const { run, replica } = await openSingle({ appendfsync: "everysec" }, { watchdog }, disk);
  await run("set", "k", "old");
  await replica.log.untilDurable?.();
  expect(await run("set", "k", "new")).toBe("+OK\r\n");
  if (breaksDisk) disk.fail("write", "EIO", Infinity, (path) => path.startsWith("/data/log/"));
  using _ = poisonAppend(() => throwBug("a bug"));
  await expect(run("append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
  await until(() => kill.mock.calls.length > 0);
  return kill.mock.results[0].value;
}

test("restart: with everysec, the process ends only after the log is written", async () => {
  const { run } = await openSingle({}, {}, await killedAfterWrite(false));
  expect(await run("get", "k")).toBe("$3\r\nnew\r\n");
});

test("restart: the process also ends if the log cannot be written", async () => {
  const { run } = await openSingle({}, {}, await killedAfterWrite(true));
  expect(await run("get", "k")).toBe("$3\r\nold\r\n");
});
