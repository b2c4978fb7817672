// Goal: a member that starts on a completely full disk says why it waits, and joins once there is
// space. Writes wait only briefly for space in the shared log.
// Method: whole nodes on a shared log in memory, one of them on a disk without a free byte.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { pause, until } from "../platform/testing/wait.ts";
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

test("full log: writes wait for 5 seconds, and then fail until there is space", async () => {
  const cluster = new TestCluster();
  const { node, run } = await cluster.open("a");
  await run("set", "k", "v");
  const [{ space }] = cluster.group.members;
  space.roomBytes = 0;
  await pause(4800);
  expect([node.engine.busy, await run("exists", "k")]).toEqual([true, ":1\r\n"]);
  await pause(500);
  expect(node.engine.busy).toBe(false);
  expect(await run("set", "k", "w")).toContain("[LOG_ETCD_SPACE]");
  space.roomBytes = Number.POSITIVE_INFINITY;
  await pause(200);
  expect(await run("append", "k", "!")).toBe(":2\r\n");
  await node.close();
});
