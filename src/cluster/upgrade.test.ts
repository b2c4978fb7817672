// Goal: nodes of two builds share a log without a halt, and the old build can return until the
// feature level is raised.
// Method: the new build has a second level, to which APPEND belongs.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import type { Build } from "../base/feature-level.ts";
import { fresh, openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "./testing/nodes.ts";

const commandLevels = new Map([["append", 2]]);
const oldBuild: Build = {
  levelMin: 1,
  levelMax: 1,
  peerLevelMin: 1,
  initialLevel: 1,
  commandLevels,
};
const newBuild: Build = { ...oldBuild, levelMax: 2 };
const script = "return redis.call('append', 'text', 'b')";
const raise = ({ node }: TestNode, level = 2) => node.keys.raiseLevel(fresh(), level);

test("upgrade: a new command needs the new level, and the level needs all nodes", async () => {
  const cluster = new TestCluster();
  const open = (name: string, build: Build) => cluster.open(name, {}, { build });
  const leader = await open("a", newBuild);
  await leaderOf([leader]);
  let follower = await open("b", oldBuild);
  await expect(leader.run("append", "text", "a")).resolves.toMatch(/FEATURE_LEVEL_TOO_LOW/);
  await expect(leader.exec(["incr", "n"], ["append", "text", "a"])).resolves.toMatch(/TOO_LOW/);
  expect(await leader.run("eval", script, "0")).toMatch(/Unknown Redis command/);
  await expect(raise(leader)).rejects.toThrow(/UPGRADE_REFUSED.*b: it supports only level 1/);
  await follower.node.close();
  await expect(raise(leader)).rejects.toThrow(/UPGRADE_REFUSED.*node b/);
  for (const build of [newBuild, oldBuild]) {
    follower = await open("b", build);
    await leader.run("incr", "n");
    await inStep([leader, follower]);
    await follower.node.close();
  }
  follower = await open("b", newBuild);
  expect(await raise(follower)).toMatchObject({ changed: true });
  expect(await raise(leader)).toMatchObject({ changed: false });
  await expect(raise(leader, 1)).rejects.toMatchObject({ code: "CONTROL_FEATURE_BACKWARDS" });
  expect(await leader.run("append", "text", "a")).toBe(":1\r\n");
  expect(await leader.run("eval", script, "0")).toBe(":2\r\n");
  await inStep([leader, follower]);
  expect(hashOf(follower)).toBe(hashOf(leader));
  await follower.node.close();
  for (const name of ["b", "empty"])
    await expect(open(name, oldBuild)).rejects.toMatchObject({ code: "FEATURE_LEVEL_UNSUPPORTED" });
  await closeAll([leader]);
});

test("upgrade: a cluster without keys refuses it before anything is logged", async () => {
  const cluster = new TestCluster();
  const node = await cluster.open("a", { encryption: "off" }, { build: newBuild });
  // A new leader logs its registration, and a background job adds a second entry shortly after.
  await leaderOf([node]);
  await until(() => cluster.group.last >= 2);
  const { last } = cluster.group;
  await expect(raise(node)).rejects.toThrow("UPGRADE_NEEDS_KEYS");
  expect(cluster.group.last).toBe(last);
  await node.node.keys.bootstrap(fresh());
  expect(await raise(node)).toMatchObject({ changed: true });
  await closeAll([node]);
});

test("upgrade: a replay gives each entry the level that it had", async () => {
  const calm = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };
  const disk = new MemoryDisk();
  const first = await openTestNode(disk, calm, { build: newBuild });
  await first.run("eval", script, "0");
  await expect(raise(first, 3)).rejects.toMatchObject({ code: "UPGRADE_REFUSED" });
  await raise(first);
  await first.run("eval", script, "0");
  const killed = disk.fork({ kind: "kept" });
  await first.node.close();
  for (const build of [oldBuild, { ...newBuild, levelMin: 3, levelMax: 3 }])
    await expect(openTestNode(killed, calm, { build })).rejects.toThrow(/LEVEL_UNSUPPORTED/);
  const second = await openTestNode(killed, calm, { build: newBuild });
  expect(await second.run("get", "text")).toBe("$1\r\nb\r\n");
  await second.node.close();
});
