// Goal: a member that starts on a completely full disk says why it waits, and joins once there is
// space.
// Method: whole nodes on a shared log in memory, one of them on a disk without a free byte.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { until } from "../platform/testing/wait.ts";
import { closeAll, hashOf, inStep, TestCluster } from "./testing/nodes.ts";

test.for([
  ["a follower", ["a", "b"]],
  ["the only member", ["b"]],
] as const)("full disk: %s says why its start waits, and then joins", async ([, names]) => {
  const cluster = new TestCluster();
  const nodes = [];
  for (const name of names) nodes.push(await cluster.open(name));
  await nodes[0].run("set", "k", "v");
  await inStep(nodes);
  await nodes.pop()?.node.close();
  const disk = cluster.disks.get("b")!;
  disk.fail("create", "ENOSPC", 100_000, (path) => path.startsWith("/data/"));
  const alarms: string[] = [];
  const opening = cluster.open("b", {}, { alarm: (_, detail) => void alarms.push(detail) });
  await until(() => alarms.join().includes("[SIDECAR_DISK_FULL]"));
  disk.clearFaults();
  nodes.push(await opening);
  await inStep(nodes);
  expect(hashOf(nodes.at(-1)!)).toBe(hashOf(nodes[0]));
  await closeAll(nodes);
});
