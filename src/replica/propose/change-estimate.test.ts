// Goal: all unflushed data fits into one run, for any commands and any cache size. Batches with
// large changes are closed early, and wait for each other and for the store.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { noLogDigest } from "../../formats/codec/log-entry.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { databasesOf } from "../../node/testing/page-audit.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { set } from "../../state/commands/strings/set.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { widestLimits } from "../../state/keyspace/memory-limits.ts";
import { chunkBytes } from "../../state/keyspace/pages/chunks.ts";
import { Rig } from "../../state/machine/testing/rig.ts";
import type { AppendDone, ReplicatedLog } from "../../storage/log/log.ts";
import type { Client } from "../api/client-api.ts";
import { CommandProbe } from "../counters/latency-probe.ts";
import { Flusher } from "../flush/flusher.ts";
import { ChangeEstimate, estimateChange } from "./change-estimate.ts";
import { Proposer } from "./proposer.ts";

const half = 512 << 20;

/** The estimate for one command, with a value of `stored` bytes under "k". */
function estimated(stored: number, name: string, ...words: string[]): number {
  const { databases } = new Rig();
  databases.execution.enter("apply", 0);
  databases.database(0).setString(Buffer.from("k"), Buffer.alloc(stored));
  const spec = commandNamed(name) as CommandSpec;
  const args = Args.of(...words);
  const growth = new ChangeEstimate();
  estimateChange(growth, databases, spec, 0, args, spec.parse(args));
  return growth.bytes;
}

test("estimate: depends on the length that a command reaches and on the stored value", () => {
  expect(estimated(0, "setbit", "k", "4294967295", "1")).toBe(chunkBytes);
  expect(estimated(0, "setrange", "k", "1000", "abc")).toBe(1003);
  expect(estimated(0, "bitfield", "k", "set", "u8", "8000", "1")).toBe(1001);
  expect(estimated(0, "bitfield", "k", "get", "u8", "8000")).toBe(0);
  expect(estimated(500, "expire", "k", "10")).toBe(500);
  expect(estimated(500, "append", "k", "x")).toBe(500);
  expect(estimated(500, "copy", "k", "other")).toBe(500);
  expect(estimated(500, "rename", "other", "k")).toBe(500);
  expect(estimated(500, "bitop", "or", "dest", "a", "k")).toBe(500);
});

test("estimate: copies count each time, changes of one large value only once", () => {
  for (const [words, bytes] of [
    [["copy", "k", "other", "replace"], 300 << 16],
    [["bitop", "or", "other", "k", "none"], 300 << 16],
    [["expire", "k", "10"], 1 << 16],
  ] as const) {
    const { databases } = new Rig();
    databases.execution.enter("apply", 0);
    databases.database(0).setString(Buffer.from("k"), Buffer.alloc(1 << 16));
    const [name, ...rest] = words;
    const spec = commandNamed(name) as CommandSpec;
    const args = Args.of(...rest);
    const growth = new ChangeEstimate();
    for (let n = 0; n < 300; n++)
      estimateChange(growth, databases, spec, 0, args, spec.parse(args));
    expect(growth.bytes, name).toBe(bytes);
  }
});

test("estimate: three hundred concurrent copies of a large value all succeed", {
  tags: "slow",
}, async () => {
  const node = await openTestNode(new MemoryDisk(), { cacheBytes: 1 << 30 });
  await node.run("set", "k", "v".repeat(1 << 20));
  const copies = Array.from({ length: 300 }, (_, n) =>
    node.run("copy", "k", `k${n % 4}`, "replace"),
  );
  expect(new Set(await Promise.all(copies))).toEqual(new Set([":1\r\n"]));
  await node.node.close();
});

test("estimate: short writes count although the node does not look at their keys", async () => {
  const node = await openTestNode(new MemoryDisk(), { cacheBytes: 1 << 30 });
  await node.run("set", "k", "v".repeat(30_000));
  const { proposer } = (node.node.engine as unknown as { deps: { proposer: Proposer } }).deps;
  const lookup = vi.spyOn(databasesOf(node.node).resident, "lookup");
  const replies = Array.from({ length: 10 }, () => node.run("expire", "k", "100"));
  expect(lookup).not.toHaveBeenCalled();
  expect(proposer.changeEstimate.bytes).toBeGreaterThanOrEqual(10 * 30_000);
  expect(new Set(await Promise.all(replies))).toEqual(new Set([":1\r\n"]));
  await node.node.close();
});

test("estimate: commands that replace or delete values add nothing", () => {
  expect(estimated(500, "del", "k", "k")).toBe(0);
  expect(estimated(500, "unlink", "k")).toBe(0);
  expect(estimated(500, "mset", "k", "1", "k", "2")).toBe(0);
  expect(estimated(500, "flushall")).toBe(0);
});

test("estimate: a large value counts once, with its greatest length", () => {
  const growth = new ChangeEstimate();
  for (let n = 0; n < 100; n++) growth.add(1 << 20, 7);
  expect(growth.bytes).toBe(1 << 20);
  growth.add(3 << 20, 7);
  growth.add(1 << 20, 8);
  growth.add(100, 8);
  growth.add(100, 8);
  expect(growth.bytes).toBe((4 << 20) + 200);
  growth.reset();
  growth.add(1 << 20, 7);
  expect(growth.bytes).toBe(1 << 20);
});

/** A proposer with a log in which the test completes the appends. */
function rigProposer(memoryBytes = Number.POSITIVE_INFINITY) {
  const turns: (() => void)[] = [];
  const appended: AppendDone[] = [];
  const state = { backpressure: false };
  const log = { append: (_: Uint8Array, done: AppendDone) => void appended.push(done) };
  const proposer: Proposer = new Proposer({
    settings: { workBudget: 2 ** 31 - 1, memory: widestLimits, memoryBytes },
    log: log as unknown as ReplicatedLog,
    clock: { nowMs: () => 1, monotonicMs: () => 1, sinceBootMs: () => 1 },
    sealer: {
      session: 1n,
      previous: noLogDigest,
      restart: () => 0,
      seal: (batch) => batch.payload(),
    },
    defer: (run) => void turns.push(run),
    applier: {
      settling: false,
      entered: () => {},
      committed: (batch) => proposer.release(batch),
      failed: () => {},
    },
    machine: { timeMs: 0 },
    flusher: state,
    probe: new CommandProbe(),
  });
  proposer.restart();
  const write = (bytes: number, hash: number): void => {
    proposer.changeEstimate.add(bytes, hash);
    proposer.write(null as unknown as Client, set.code, 0, Args.of("k", "v"));
  };
  const turn = (): void => {
    for (const run of turns.splice(0)) run();
  };
  return { proposer, appended, state, write, turn };
}

test("estimate: commands with large changes are proposed alone, one at a time", () => {
  const { appended, write, turn } = rigProposer();
  for (let n = 0; n < 3; n++) write(half, n);
  write(10, 3);
  turn();
  expect(appended.length).toBe(1);
  appended[0]?.(null, 1 as never);
  expect(appended.length).toBe(2);
  appended[1]?.(null, 2 as never);
  appended[2]?.(null, 3 as never);
  expect(appended.length).toBe(4);
});

test.for([
  [192, 1],
  [512, 2],
])("estimate: with %i MiB, %i batches that change 2 MiB are in flight", ([mebibytes, count]) => {
  const { appended, write, turn } = rigProposer(mebibytes << 20);
  for (let n = 0; n < 2; n++) {
    write(2 << 20, n);
    turn();
  }
  expect(appended.length).toBe(count);
});

test("estimate: nothing is proposed while the store is behind", () => {
  const { proposer, appended, state, write, turn } = rigProposer();
  state.backpressure = true;
  write(0, 0);
  turn();
  expect(appended.length).toBe(0);
  state.backpressure = false;
  proposer.wake();
  expect(appended.length).toBe(1);
});

test("estimate: batches with SWAPDB or expired keys are counted until released", () => {
  const { proposer, appended, write, turn } = rigProposer();
  const under = (): number[] => [proposer.swapping, proposer.expiring];
  for (const end of ["applied", "refused"] as const) {
    for (let n = 0; n < 2; n++) {
      proposer.markSwap();
      proposer.expire(0, []);
    }
    write(0, 0);
    expect(under()).toEqual([1, 1]);
    if (end === "refused") proposer.refuse(new Error("of a test"));
    turn();
    expect(under()).toEqual(end === "refused" ? [0, 0] : [1, 1]);
    appended.pop()?.(null, 1 as never);
    expect(under()).toEqual([0, 0]);
  }
});

test("estimate: expired keys are proposed once, even if that waits long", async () => {
  const node = await openTestNode(new MemoryDisk());
  const resumeExpiry = node.node.engine.attach({ pausesExpiry: true });
  for (let n = 0; n < 100; n++) await node.run("set", `k${n}`, "v", "px", "100");
  resumeExpiry();
  const backpressure = vi.spyOn(Flusher.prototype, "backpressure", "get").mockReturnValue(true);
  const proposals = vi.spyOn(Proposer.prototype, "expire").mock.calls;
  await until(() => proposals.length > 0);
  await pause(500);
  backpressure.mockRestore();
  expect(proposals.length).toBe(1);
  await node.run("set", "k", "v");
  await until(() => node.node.engine.statistics.databases()[0]?.keys === 1);
  await node.node.close();
});

test("estimate: writers wait while the store is slow, and are answered afterwards", {
  tags: "slow",
}, async () => {
  let slow = false;
  const scheduler = {
    yieldNow: async () => {
      while (slow) await pause(5);
      return systemScheduler.yieldNow();
    },
    delay: (ms: number) => systemScheduler.delay(ms),
  };
  const limits = {
    pinnedBytes: 4 << 20,
    flushBytes: 2 << 20,
    cacheBytes: 64 << 20,
    flushIntervalMs: 1e9,
  };
  const node = await openTestNode(new MemoryDisk(), limits, { scheduler });
  for (let n = 0; n < 8000; n++) await node.run("set", `k${n}`, "v".repeat(1000));
  await node.node.checkpoint();
  slow = true;
  const replies: Promise<string>[] = [];
  for (let n = 0; n < 8000; n++) {
    replies.push(node.run("expire", `k${n}`, "1000"));
    if (n % 50 === 0) await pause(1);
  }
  await pause(50);
  let answered = 0;
  for (const reply of replies) void reply.then(() => answered++);
  await until(() => node.node.engine.busy && answered > 3000);
  await pause(50);
  expect(node.node.engine.busy).toBe(true);
  expect(answered).toBeGreaterThan(3000);
  expect(answered).toBeLessThan(5000);
  slow = false;
  expect(new Set(await Promise.all(replies))).toEqual(new Set([":1\r\n"]));
  await until(() => !node.node.engine.busy);
  await node.node.close();
});

test("estimate: a cache larger than the largest run works", async () => {
  const node = await openTestNode(new MemoryDisk(), { cacheBytes: 64 * 2 ** 30 });
  expect(await node.run("set", "a", "1")).toBe("+OK\r\n");
  await node.node.checkpoint();
  expect(node.node.status().state).toBe("serving");
  expect(node.alarms).toEqual([]);
  await node.node.close();
});
