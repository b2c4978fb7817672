// Goal: work that copies many names stays within the memory, however long the names are, and still
// reaches every key.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { Proposer } from "../replica/propose/proposer.ts";
import { openTestNode } from "./testing/harness.ts";

const mebibyte = 1 << 20;
const names = Array.from({ length: 9 }, (_, n) => `${n}`.padEnd(mebibyte, "x"));

async function openRig(cacheBytes = 64 * mebibyte) {
  const time = { aheadMs: 0 };
  const clock = { ...systemClock, nowMs: () => Date.now() + time.aheadMs };
  const sizes = { cacheBytes, segmentBytes: 64 * mebibyte, logFileBytes: 8 * mebibyte };
  const rig = await openTestNode(new MemoryDisk(), sizes, clock);
  onTestFinished(() => rig.node.close());
  return { rig, time };
}

test.for(["command", "script"])("long names: a %s scans them in small pages", async (kind) => {
  const { rig } = await openRig();
  const script = "redis.call('del', 'none') return redis.call('scan', ARGV[1], 'count', 100)";
  const scan = (cursor: string) =>
    kind === "script"
      ? rig.run("eval", script, "0", cursor)
      : rig.run("scan", cursor, "count", "100");
  for (const name of names) await rig.run("set", name, "v");
  const pages: string[][] = [];
  let cursor = "0";
  do {
    const lines = (await scan(cursor)).split("\r\n");
    cursor = lines[2];
    pages.push(lines.filter(({ length }) => length === mebibyte).map((name) => name[0]));
  } while (cursor !== "0");
  expect(pages.map(({ length }) => length)).toEqual([4, 4, 1]);
  expect(pages.flat().sort().join("")).toBe("012345678");
});

test.for([4, 64])("long names: they expire in small steps with a cache of %d MiB", async (size) => {
  const { rig, time } = await openRig(size * mebibyte);
  for (const name of names) await rig.run("set", name, "v", "ex", "1000");
  const expire = vi.spyOn(Proposer.prototype, "expire");
  onTestFinished(() => expire.mockRestore());
  time.aheadMs = 1_100_000;
  await until(() => rig.node.engine.statistics.counters().expiredKeys === names.length);
  expect(Math.max(...expire.mock.calls.map(([, keys]) => keys.length))).toBeLessThanOrEqual(4);
});

test("long names: too many groups or consumers are refused, and nothing changes", async () => {
  const { rig } = await openRig();
  const trim = () => rig.run("xadd", "s", "maxlen", "0", "acked", "*", "f", "v");
  await rig.run("xgroup", "create", "s", "g", "0", "mkstream");
  for (let n = 0; n < 33; n++) {
    if (n === 9) expect(await trim()).toMatch(/^\$/);
    await rig.run("xgroup", "create", "s", `${n}${names[0]}`, "0");
    await rig.run("xgroup", "createconsumer", "s", "g", `${n}${names[0]}`);
  }
  const replies = [
    await trim(),
    await rig.run("xinfo", "groups", "s"),
    await rig.run("xinfo", "consumers", "s", "g"),
  ];
  for (const reply of replies) expect(reply.slice(0, 100)).toContain("REQUEST_TOO_LARGE");
  expect(await rig.run("xlen", "s")).toBe(":1\r\n");
});
