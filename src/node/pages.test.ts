// Goal: the store holds exactly the pages of the existing collections, and every collection is
// complete. This holds after every way to delete or replace a collection, resident or not, and
// after a crash at any moment.
// Method: a scenario runs on a disk in memory, which crashes at one operation after the other.
// After each restart the test compares all elements with a run without a crash, and counts the
// pages.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { isStrongroomError } from "../base/errors.ts";
import { chooser } from "../platform/testing/chooser.ts";
import { type CrashVariant, MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import type { NodeOptions } from "../replica/api/api.ts";

import { SegmentStore } from "../storage/store/segments/store.ts";
import type { SegmentRun } from "../storage/store/segments/worker/run.ts";
import { openTestNode, type TestNode, timedFlushes } from "./testing/harness.ts";
import { contents, hset, rpush, sadd, texts, zadd } from "./testing/large-collections.ts";
import { countPages, databasesOf, reclaimAll } from "./testing/page-audit.ts";

/** Time passes only after a command, so that no key expires while its pages are being counted. */
let nowMs = Date.UTC(2026, 0);
const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs, sinceBootMs: () => nowMs };
/** Longer than any TTL in these tests, and than the default flush interval. */
const stepMs = 10;

const open = (disk: MemoryDisk, options: Partial<NodeOptions> = {}): Promise<TestNode> =>
  openTestNode(disk, { ...timedFlushes, ...options }, clock);
const contentsOf = (node: TestNode): string => contents(node, nowMs);

async function payloadOf(...command: string[]): Promise<Buffer> {
  const node = await open(new MemoryDisk());
  await node.run(...(command as [string]));
  const reply = Buffer.from(await node.run("dump", command[1]), "latin1");
  await node.node.close();
  return reply.subarray(reply.indexOf("\n") + 1, -2);
}

type Step =
  | string[]
  | string[][]
  | "flush"
  | "evict"
  | "reclaim"
  | ["restore", string, string, Buffer, string];

function scenario(payload: Buffer): Step[] {
  return [
    hset("h"),
    sadd("s"),
    "evict",
    ["set", "h", "over a hash that is not resident"],
    zadd("z"),
    ["rename", "s", "moved"],
    ["set", "s", "at the old name"],
    "flush",
    rpush("l"),
    ["copy", "moved", "copied"],
    ["del", "moved"],
    ["restore", "l", "0", payload, "replace"],
    "evict",
    ["rename", "copied", "z"],
    "reclaim",
    [hset("h"), ["set", "h", "in one entry"], hset("h"), ["del", "h"], zadd("h")],
    ["copy", "h", "h2"],
    "evict",
    ["sunionstore", "h", "z", "z"],
    ["unlink", "h2"],
    ["rename", "z", "h"],
    ["rename", "h", "z"],
    "reclaim",
    ["move", "l", "1"],
    rpush("expired"),
    ["pexpire", "expired", "1"],
    ["swapdb", "0", "1"],
    "evict",
    ["del", "l"],
    rpush("l"),
    ["flushdb"],
    ["swapdb", "1", "0"],
    sadd("h"),
    ["srem", "h", ...texts],
    ["srem", "z", ...texts.slice(20)],
  ];
}

/** @returns false if the node did not acknowledge the step. */
async function perform(node: TestNode, step: Step): Promise<boolean> {
  if (step === "flush") await node.node.checkpoint();
  else if (step === "reclaim") await reclaimAll(node.node);
  else if (step === "evict") await node.node.engine.evictAll();
  else if (Array.isArray(step[0]))
    return !(await node.exec(...(step as string[][]))).startsWith("-");
  else {
    const reply = await node.run(...(step as [string, ...string[]]));
    nowMs += stepMs;
    return !reply.startsWith("-");
  }
  return true;
}

/** @returns the reasons why the node is not in one of the `allowed` states, or has wrong pages. */
async function judge(node: TestNode, allowed: readonly string[]): Promise<string[]> {
  const problems: string[] = [];
  if (!allowed.includes(contentsOf(node))) problems.push("other elements");
  await reclaimAll(node.node);
  const { missing, leaked } = countPages(node.node);
  if (missing + leaked > 0) problems.push(`${missing} pages missing, ${leaked} leaked`);
  if (!allowed.includes(contentsOf(node)))
    problems.push("other elements after the deletion of pages");
  // The next step finds no key in memory.
  await node.node.engine.evictAll();
  return problems;
}

/** Disk operations between two crashes. */
const stride = sized(7, 1);
const calm = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };

test("pages: none leaks and none is lost, whatever replaces a collection", {
  tags: "slow",
}, async () => {
  const steps = scenario(await payloadOf(...zadd("z")));
  const node = await open(new MemoryDisk(), calm);
  let most = 0;
  for (const [n, step] of steps.entries()) {
    expect(await perform(node, step), `step ${n}`).toBe(true);
    const place = `step ${n}: ${String(step).slice(0, 40)}`;
    expect(await judge(node, [contentsOf(node)]), place).toEqual([]);
    most = Math.max(most, countPages(node.node).collections);
  }
  expect(most).toBeGreaterThan(3);
  await node.node.close();
});

test("pages: none leaks and none is lost after a flush that found a full disk", async () => {
  const disk = new MemoryDisk();
  const node = await open(disk, calm);
  for (const command of [hset("h"), sadd("s"), rpush("l"), zadd("z")])
    await node.run(...(command as [string]));
  await node.node.engine.evictAll();
  for (const command of [["set", "h", "v"], ["del", "s"], rpush("new"), ["rename", "l", "z"]])
    await node.run(...(command as [string]));
  const before = contentsOf(node);
  for (let attempt = 0; attempt < 3; attempt++) {
    disk.capacityBytes = [...disk.contents().values()].reduce((sum, { length }) => sum + length, 0);
    await expect(reclaimAll(node.node)).rejects.toMatchObject({ code: "STORE_DISK_FULL" });
  }
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  expect(await judge(node, [before])).toEqual([]);
  expect(countPages(node.node).collections).toBe(2);
  await node.node.close();
});

test("pages: a run has room for the list of all collections that it replaces", async () => {
  const node = await open(new MemoryDisk(), calm);
  const keys = Array.from({ length: 50 }, (_, n) => `${n}`);
  for (const key of keys) await node.run("zadd", key, "1", "m".repeat(600));
  await node.node.engine.evictAll();
  for (const key of keys) await node.run("set", key, "v");
  const { flush } = SegmentStore.prototype;
  let bytes = 0;
  let expected = 0;
  const spy = vi.spyOn(SegmentStore.prototype, "flush");
  spy.mockImplementation(function (this: SegmentStore, run, commit) {
    ({ bytes, expected } = run as SegmentRun);
    return flush.call(this, run, commit);
  });
  await node.node.checkpoint();
  expect(databasesOf(node.node).resident.dropped.waiting).toBe(keys.length);
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThanOrEqual(expected);
  spy.mockRestore();
  await node.node.close();
});

const fates: readonly CrashVariant[] = [
  { kind: "kept" },
  { kind: "dropped" },
  { kind: "torn", seed: 1 },
  { kind: "torn", seed: 2 },
];

/** Runs the scenario until the disk crashes. @returns the number of acknowledged steps. */
async function runUntilCrash(disk: MemoryDisk, steps: readonly Step[]): Promise<number> {
  let node: TestNode | null = null;
  let done = 0;
  try {
    node = await open(disk, calm);
    while (done < steps.length && (await perform(node, steps[done]))) done++;
    if (!disk.crashed) await node.node.close();
  } catch (error) {
    // Any operation may report the crash, each with its own error.
    if (!disk.crashed) throw error;
  }
  void node?.node.close().catch(() => {});
  return done;
}

test("pages: none leaks and none is lost after a crash at any moment", {
  tags: "slow",
}, async () => {
  const steps = scenario(await payloadOf(...zadd("z")));
  // The order of elements depends on a secret of the database.
  const fresh = new MemoryDisk();
  await (await open(fresh, calm)).node.close();
  const whole = fresh.fork({ kind: "kept" });
  const node = await open(whole, calm);
  const states = [contentsOf(node)];
  for (const step of steps) {
    await perform(node, step);
    states.push(contentsOf(node));
  }
  await node.node.close();
  const problems: string[] = [];
  let incarnations = 0;
  for (let stop = 1; stop < whole.operations; stop += stride, incarnations++) {
    const disk = fresh.fork({ kind: "kept" });
    disk.stopAfter(stop);
    const done = await runUntilCrash(disk, steps);
    const after = disk.fork(fates[incarnations % fates.length]);
    const again = await open(after, calm);
    const found = await judge(again, states.slice(done, done + 2));
    problems.push(...found.map((problem) => `${problem}: stop ${stop}, step ${done}`));
    await again.node.close();
  }
  expect(incarnations).toBeGreaterThan(30);
  expect(problems.join("\n")).toBe("");
});

/** A random command on a few keys. Most of them delete, replace or copy collections. */
function randomStep(random: () => number, payload: Buffer): Step {
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)];
  const key = pick(["a", "b", "c", "d"]);
  const other = pick(["a", "b", "c", "d"]);
  const from = Math.floor(random() * 150);
  return pick<Step>([
    hset(key),
    sadd(key),
    rpush(key),
    zadd(key),
    ["set", key, "v"],
    ["set", key, "v"],
    ["set", key, "v"],
    ["del", key],
    ["rename", key, other],
    ["rename", key, other],
    ["copy", key, other, "replace"],
    ["restore", key, "0", payload, "replace"],
    ["sunionstore", key, other, other],
    ["zunionstore", key, "2", key, other],
    ["move", key, "1"],
    ["pexpire", key, "3"],
    ["srem", key, ...texts.slice(from)],
    ["ltrim", key, `${from}`, "170"],
    ["zpopmin", key, `${from}`],
    ["hdel", key, ...texts.slice(from)],
    ["swapdb", "0", "1"],
    ["flushdb"],
    [["del", key], hset(key), ["rename", key, other], ["set", key, "v"]],
    "evict",
    "flush",
  ]);
}

test.each(sized([1], [1, 2, 3, 4]))(
  "pages: none leaks and none is lost despite full disks and crashes (seed %i)",
  { tags: "slow" },
  async (seed) => {
    const random = chooser(seed);
    const payload = await payloadOf(...zadd("z"));
    let disk = new MemoryDisk();
    for (let incarnation = 0; incarnation < 8; incarnation++) {
      const node = await open(disk);
      if (incarnation > 0)
        expect(await judge(node, [contentsOf(node)]), `incarnation ${incarnation}`).toEqual([]);
      disk.stopAfter(100 + Math.floor(random() * 900));
      try {
        for (let n = 0; n < 150 && !disk.crashed; n++) {
          const used = [...disk.contents().values()].reduce((sum, { length }) => sum + length, 0);
          disk.capacityBytes = random() < 0.05 ? used + 5000 : Number.POSITIVE_INFINITY;
          await perform(node, randomStep(random, payload)).catch((error) => {
            if (!isStrongroomError(error, "STORE_DISK_FULL")) throw error;
          });
        }
      } catch (error) {
        if (!disk.crashed) throw error;
      }
      const fate = fates[incarnation % fates.length];
      const after = disk.fork(fate);
      disk.stopAfter(0);
      void node.node.close().catch(() => {});
      disk = after;
    }
  },
);
