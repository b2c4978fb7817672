// Goal: a step of `cluster recover --lost` leaves a complete backup, even after a long outage.
// Method: a whole node that is told by its member file that it is recovering, and stops at once.
// @module-tag virtual-time
import { expect, test } from "vitest";
import {
  backupDeps,
  backupOptions,
  caughtUp,
  eventsOf,
  movableClock,
} from "../backup/write/testing/rig.ts";
import { inStep, recover, TestCluster } from "../cluster/testing/nodes.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import type { LocalMachine } from "../replica/api/machine-api.ts";

test("survivor: its backup does not wait for the clocks of the lost machines", async () => {
  const cluster = new TestCluster();
  const deps = backupDeps(new MemoryObjects());
  const a = await cluster.open("a", backupOptions, deps);
  const b = await cluster.open("b", backupOptions, deps);
  await a.run("set", "k", "1");
  await caughtUp(a);
  await inStep([a, b]);
  for (const one of [b, a]) await cluster.kill(one);
  await cluster.storage.connect().recovery.close();
  const { clock, pass } = movableClock();
  pass(2 * 3_600_000);
  const file = { state: "salvage", address: "b", voters: [], learners: [], nodes: {}, wrapped: {} };
  const machine = { file, update: async () => {}, wrap: async () => "" } as unknown as LocalMachine;
  const parts = { ...cluster.slowParts("b", Infinity), machine };
  const survivor = await cluster.start("b", backupOptions, { ...deps, clock, cluster: parts });
  await recover(survivor, {});
  await survivor.node.joined;
  await survivor.node.close();
  expect(eventsOf(survivor)).toEqual(["log-continued"]);
});
