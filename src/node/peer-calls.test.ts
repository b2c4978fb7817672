// Goal: a call that is defined once and registered once reaches the replicas of a real cluster.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { closeAll, leaderOf, TestCluster } from "../cluster/testing/nodes.ts";
import { statusCall } from "../replica/status.ts";
import { replicaOf } from "./restore/testing/rig.ts";

test("peer calls: a follower reaches every node, and waits for the next leader", async () => {
  const cluster = new TestCluster();
  const leader = await leaderOf([await cluster.open("a")]);
  const follower = await cluster.open("b");
  onTestFinished(() => closeAll([leader, follower]));
  const { peers } = replicaOf(follower).node;
  expect((await peers.atLeader(statusCall)).nodeId).toBe("a");
  const all = await peers.atEveryNode(statusCall, null);
  expect(all.map(({ nodeId }) => nodeId)).toEqual(["b", "a"]);

  cluster.peers.unreachable.add("a");
  const waiting = peers.atLeader(statusCall);
  await cluster.kill(leader);
  expect((await waiting).nodeId).toBe("b");
});
