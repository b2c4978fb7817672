// Goal: a node that joins, stops or restarts while it registers neither halts nor spoils its disk.
// Method: whole nodes on a shared log, which the tests delay.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { planIncarnation } from "../control/planning.ts";
import { encodeRegistration } from "../formats/codec/control.ts";
import { openPair } from "../key-management/testing/group.ts";
import { fresh } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import { until } from "../platform/testing/wait.ts";
import { refuseOldCopy, registerWriterCall } from "./storage-registration.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "./testing/nodes.ts";

test("registration: a node that stops before it got an entry can start again", async () => {
  const cluster = new TestCluster();
  cluster.group.truncates = false;
  const first = await cluster.open("a");
  await first.run("set", "k", "1");
  // The log does not deliver any entry.
  cluster.group.delivers = (nodeId) => nodeId !== "b";
  let polls = 0;
  const opening = cluster.open("b", {}, { stopping: () => polls++ > 20 });
  await expect(opening).rejects.toThrow("NODE_STOPPING");
  expect(cluster.disks.get("b")?.list("/data/store")).toEqual([]);
  cluster.group.delivers = () => true;
  const second = await cluster.open("b");
  expect(await second.run("get", "k")).toContain("1");
  await closeAll([first, second]);
});

test("registration: a leader that was killed does not try to register at itself", async () => {
  const cluster = new TestCluster();
  const { group } = cluster;
  const node = await cluster.open("a");
  await leaderOf([node]);
  const { leader } = group;
  await cluster.kill(node);
  group.leader = leader;
  let polls = 0;
  const opening = cluster.open("a", {}, { stopping: () => polls++ < 0 });
  await until(() => polls > 50);
  group.lead(null);
  const again = await opening;
  expect(again.alarms).toEqual([]);
  await again.node.close();
});

test("registration: a key that changes while a node registers does not halt the node", async () => {
  const cluster = new TestCluster();
  const leader = await cluster.open("a");
  await leaderOf([leader]);
  let rotations = 0;
  const late = interceptCall(cluster.peers.at("b"), registerWriterCall, async (send) => {
    if (rotations++ === 0) await leader.node.keys.rotate(fresh(), "storage", 0);
    return send();
  });
  const root = cluster.storage.connect(Date.now);
  const parts = { root, peers: late, peerAddress: "b", clientAddress: "b:6379" };
  const node = await cluster.open("b", {}, { cluster: parts });
  expect(rotations).toBeGreaterThan(1);
  await inStep([leader, node]);
  expect(node.node.status().state).toBe("serving");
  await closeAll([leader, node]);
});

test("registration: an emptied node with its old id returns, however slowly it reads", async () => {
  const cluster = new TestCluster();
  const leader = await cluster.open("a", { flushIntervalMs: 60_000, flushBytes: 1 << 20 });
  const { group } = cluster;
  const early = group.last;
  for (let n = 0; n < 2; n++) await cluster.kill(await cluster.open("b"));
  cluster.disks.delete("b");
  // The node's earlier registrations arrive late.
  const parts = cluster.slowParts("b", early);
  const node = await cluster.open("b", {}, { cluster: parts });
  await inStep([leader, node]);
  expect(node.node.status().state).toBe("serving");
  await closeAll([leader, node]);
});

test("registration: a copy that is even one epoch behind the registry is refused", async () => {
  const { replica } = (await openPair()).follower;
  const { keeper } = replica.node;
  refuseOldCopy(replica);
  const older = keeper.epochOf(1) - 1;
  using _epoch = vi.spyOn(keeper, "epochOf").mockReturnValue(older);
  expect(() => refuseOldCopy(replica)).toThrow("WRITER_ROLLED_BACK");
});

test("registration: a follower cannot register under the log key", async () => {
  const { leader, follower } = await openPair();
  const { node, control, cluster } = follower.replica;
  const request = encodeRegistration(
    planIncarnation(control, node.keeper.document, node.random).log,
  );
  const propose = vi.spyOn(leader.replica, "propose");
  await expect(node.peers.atNode(cluster!.leader!, registerWriterCall, request)).rejects.toThrow(
    "CONTROL_KEY_PURPOSE",
  );
  expect(propose).not.toHaveBeenCalled();
});
