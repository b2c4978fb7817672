// Goal: cluster nodes that halted at an entry continue without losing an acknowledged write.
// Method: end the shared log with an entry that no node can apply.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "../cluster/testing/nodes.ts";
import { fresh } from "../node/testing/harness.ts";
import { until } from "../platform/testing/wait.ts";
import { folders } from "../replica/files/data-directory.ts";
import { openPair, storeValue } from "./testing/group.ts";

test("skip: no node of a cluster could apply the entry", async () => {
  const cluster = new TestCluster();
  const before = await Promise.all(["a", "b"].map((name) => cluster.open(name)));
  const leader = await leaderOf(before);
  for (let n = 0; n < 5; n++) await leader.run("incr", "n");
  await inStep(before);
  await closeAll(before);
  cluster.group.entries.push(Buffer.alloc(100, 7));
  const index = cluster.group.last;
  const first = await cluster.open("a");
  expect(first.node.status()).toMatchObject({ state: "halted", appliedIndex: index - 1 });
  expect(first.node.cluster?.mayReadLocally).toBe(false);
  const skip = ({ node }: typeof first, at = index) => node.keys.skip(fresh(), at, "a bug");
  await expect(skip(first, index + 1)).rejects.toMatchObject({ code: "KEY_SKIP_REFUSED" });
  // The other node may have applied the entry, and answered clients.
  await expect(skip(first)).rejects.toMatchObject({ code: "KEY_NODE_DOWN" });
  const second = await cluster.open("b");
  expect(second.node.status().state).toBe("halted");
  await skip(first);
  await leaderOf([first]);
  expect(await first.run("incr", "n")).toBe(":6\r\n");
  // The other node takes the data of this one.
  await skip(second);
  expect(second.alarms.join("\n")).toMatch("snapshot-received");
  await inStep([first, second]);
  expect(hashOf(first)).toBe(hashOf(second));
  await until(() => second.node.cluster?.mayReadLocally === true);
  await expect(skip(second)).rejects.toThrow(/has not halted/);
  await closeAll([first, second]);
});

test("skip: no entry is deleted that another node applies in the meantime", async () => {
  const { leader, follower } = await openPair();
  await storeValue(leader, follower);
  const { applier, machine, node, cluster } = follower.replica;
  vi.spyOn(machine, "apply").mockImplementation(() => {
    throw new StrongroomError("FORMAT_RANGE");
  });
  await leader.run("set", "k", "v");
  await until(() => applier.haltedAt > 0);
  const skip = () => follower.keys.skip(fresh(), applier.haltedAt, "a bug");
  const discard = vi.spyOn(cluster ?? expect.unreachable(), "discard").mockResolvedValue(false);
  const ask = vi.spyOn(node.peers, "atNode").mockResolvedValueOnce({ appliedIndex: 0 });
  await expect(skip()).rejects.toThrow("the log has changed");
  expect(discard).not.toHaveBeenCalled();
  ask.mockResolvedValue({ appliedIndex: 0 });
  await expect(skip()).rejects.toThrow("the log has changed");
  ask.mockRestore();
  let afterPowerCut: string[] = [];
  vi.spyOn(follower.replica.clusterRole, "reopen").mockImplementation(async () => {
    afterPowerCut = follower.disk.fork({ kind: "dropped" }).list("/data");
  });
  await skip();
  expect(follower.replica.entryGuard.copyFrom).toBe(applier.haltedAt);
  expect(afterPowerCut, "the store stays until a copy begins").not.toContain(folders.incoming);

  leader.replica.applier.halt(new Error("the disk is read-only"));
  await expect(leader.keys.skip(fresh(), 0, "a bug")).rejects.toThrow("not halt at a log entry");
});
