// Goal: `call` waits for backpressure, holds and the disk, and every wait ends.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../../platform/testing/memory-page-cache.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { type CallOptions, call, callTransaction, errorIn } from "./call.ts";

async function started() {
  const disk = new MemoryDisk();
  const opened = await openTestNode(disk);
  const { node } = opened;
  onTestFinished(() => node.close());
  const run = ([name, ...words]: string[], options?: CallOptions) =>
    call(node.engine, commandNamed(name) as CommandSpec, 0, Args.of(...words), options);
  return { disk, node, run, replica: replicaOf(opened) };
}

test("call: writes wait while the engine is busy, and keep their order", {
  tags: "slow",
}, async () => {
  const { node, run, replica } = await started();
  const value = "v".repeat(1 << 20);
  const large = Array.from({ length: 40 }, () => run(["set", "large", value]));
  const counted = [run(["incr", "n"]), run(["incr", "n"]), run(["incr", "n"])];
  expect(node.engine.busy).toBe(true);
  expect(replica.proposer.bytes).toBeLessThan(34 << 20);
  expect(await Promise.all(counted)).toEqual([1, 2, 3]);
  await Promise.all(large);
});

test("call: a hold delays the writes of clients, and `check` runs again after it", async () => {
  const { run, replica } = await started();
  let ownsSlot = true;
  const check = (): void => {
    if (!ownsSlot) throw new StrongroomError("SLOTS_NOT_OWNED");
  };
  const release = replica.node.observers.hold();
  const held = run(["incr", "n"]);
  const cancelled = run(["incr", "n"], { check });
  expect(await run(["incr", "n"], { ignoresHolds: true })).toBe(1);
  ownsSlot = false;
  release();
  await expect(cancelled).rejects.toThrow("SLOTS_NOT_OWNED");
  expect(await held).toBe(2);
});

test("call: a waiting write is refused when the node stops", async () => {
  const { node, run, replica } = await started();
  replica.node.observers.hold();
  const held = run(["incr", "n"]);
  await node.close();
  expect(errorIn(await held)).toContain("NODE_STOPPING");
});

test("call: reads, writes and transactions do not block on the disk", async () => {
  const { disk, node, run } = await started();
  await run(["mset", "a", "1", "b", "2", "c", "3"]);
  await node.engine.evictAll();
  const cache = new MemoryPageCache();
  disk.pageCache = cache;
  expect(await run(["mget", "none", "a"])).toEqual([null, Buffer.from("1")]);
  expect(await run(["incr", "b"])).toBe(3);
  const incr = {
    spec: commandNamed("incr") as CommandSpec,
    db: 0,
    args: Args.of("c"),
    local: null,
  };
  expect(await callTransaction(node.engine, [incr])).toEqual([4]);
  expect([cache.blockingReads, cache.fetches]).toEqual([0, 3]);
});
