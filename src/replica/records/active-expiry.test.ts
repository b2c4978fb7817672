// Goal: active expiry keeps up with the keys that expire, and measures their lifetimes.
// @module-tag virtual-time

import { expect, onTestFinished, test, vi } from "vitest";
import { openTestNode, testClient } from "../../node/testing/harness.ts";
import { databasesOf } from "../../node/testing/page-audit.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { EntryTable } from "../../state/keyspace/resident/entries.ts";
import { SegmentStore } from "../../storage/store/segments/store.ts";
import { Maintenance } from "../maintenance.ts";
import { ExpiryCycle, Lifetimes } from "./active-expiry.ts";

/** As in production, because the harness flushes after every few commands. */
const usual = {
  cacheBytes: 256 << 20,
  flushBytes: 16 << 20,
  flushIntervalMs: 2000,
  segmentBytes: 64 << 20,
  logFileBytes: 64 << 20,
};

test("expiry: 100,000 keys that expire at once are deleted without waiting for ticks", {
  tags: "slow",
}, async () => {
  let aheadMs = 0;
  const clock = { ...systemClock, nowMs: () => Date.now() + aheadMs };
  const { node } = await openTestNode(new MemoryDisk(), usual, clock);
  const { engine } = node;
  const reply = new RespWriter();
  let left = 100_000;
  const client = testClient(reply, () => void left--);
  const set = commandNamed("set")!;
  for (let n = 0; n < 100_000; n++)
    engine.write(client, set, 0, Args.of(`k${n}`, "v", "EX", "1000"));
  await until(() => left === 0);
  aheadMs = 1_100_000;
  await until(() => engine.statistics.counters().expiredKeys > 0);
  const tick = vi.spyOn(Maintenance.prototype, "tick").mockImplementation(() => {});
  onTestFinished(() => tick.mockRestore());
  const goal = Math.min(100_000, engine.statistics.counters().expiredKeys + 40_000);
  await until(() => engine.statistics.counters().expiredKeys >= goal);
  tick.mockRestore();
  await until(() => engine.statistics.counters().expiredKeys === 100_000);
  expect(engine.statistics.databases()).toEqual([]);
  await node.close();
});

test.for(["all", "some"] as const)(
  "expiry: an idle node with %s keys resident stops searching until one is due or written",
  async (holds) => {
    let aheadMs = 0;
    const clock = { ...systemClock, nowMs: () => Date.now() + aheadMs };
    const rig = await openTestNode(new MemoryDisk(), usual, clock);
    const { engine } = rig.node;
    databasesOf(rig.node).resident.holds = holds;
    const steps = vi.spyOn(ExpiryCycle.prototype, "step");
    const searched = vi.spyOn(EntryTable.prototype, "expireAt");
    // The walk through a large store takes minutes, and is not needed while all keys are resident.
    if (holds === "all") vi.spyOn(SegmentStore.prototype, "expired").mockReturnValue(false);
    onTestFinished(() => void vi.restoreAllMocks());
    const untilQuiet = async (): Promise<void> => {
      do {
        steps.mockClear();
        searched.mockClear();
        await until(() => steps.mock.calls.length > 0);
      } while (searched.mock.calls.length > 0);
    };
    await rig.run("set", "late", "v", "EX", "1000");
    await untilQuiet();
    await rig.run("set", "early", "v", "EX", "100");
    await untilQuiet();
    aheadMs = 200_000;
    await until(() => engine.statistics.counters().expiredKeys === 1);
    await rig.node.close();
  },
);

test("expiry: the record of an uncached key is not read again for its deletion", async () => {
  const { node, run } = await openTestNode(new MemoryDisk(), usual);
  for (let n = 0; n < 100; n++) await run("set", `k${n}`, "v", "EX", "2");
  await node.checkpoint();
  await node.engine.evictAll();
  const loadsByName = vi.spyOn(databasesOf(node).resident.source, "load");
  await until(() => node.engine.statistics.counters().expiredKeys === 100);
  const [keyspace] = databasesOf(node).ids;
  expect(loadsByName.mock.calls.filter(([of]) => of === keyspace).length).toBe(0);
  await node.close();
});

test("lifetimes: the average follows the visited keys", () => {
  const lifetimes = new Lifetimes();
  expect(lifetimes.of(1)).toBe(0);
  for (const ms of [1000, 2000, 6000]) lifetimes.add(1, ms);
  lifetimes.add(2, 500);
  expect([lifetimes.of(1), lifetimes.of(2)]).toEqual([3000, 500]);
  for (let n = 0; n < 100_000; n++) lifetimes.add(1, 50);
  expect(lifetimes.of(1)).toBe(50);
});

test("lifetimes: dropped keyspaces are forgotten", () => {
  const lifetimes = new Lifetimes();
  for (let keyspace = 1; keyspace <= 20; keyspace++) lifetimes.add(keyspace, 1000);
  lifetimes.keep(Uint32Array.of(19, 20));
  expect([1, 18, 19, 20].map((keyspace) => lifetimes.of(keyspace))).toEqual([0, 0, 1000, 1000]);
});
