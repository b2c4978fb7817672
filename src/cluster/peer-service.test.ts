// Goal: restored data is exempt from RECOVERY_DIRECTORY_EMPTY only until it has been recovered.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { KeyRequests } from "../key-management/requests.ts";
import { Rotation } from "../key-management/rotation.ts";
import { replicaOf } from "../node/restore/testing/rig.ts";
import { listChanges } from "../state/keyspace/slots/group-list.ts";
import { hasNeighbours } from "./peer-service.ts";
import { leaderOf, recover, TestCluster } from "./testing/nodes.ts";

test("position: a restored group expects its neighbours again once it has run", async () => {
  const cluster = new TestCluster();
  const first = await leaderOf([await cluster.open("a")]);
  const { slots } = replicaOf(first).engine;
  const neighbours = new Map([[1, { cluster: "0".repeat(32), floor: 0 }]]);
  await slots.change(listChanges(slots.rows, neighbours));
  expect(hasNeighbours(replicaOf(first))).toBe(true);
  await new Rotation(new KeyRequests(replicaOf(first))).because("restore", "peer");
  await first.node.close();
  cluster.group.lose(0);

  const restored = await cluster.start("a");
  onTestFinished(() => restored.node.close());
  expect(hasNeighbours(replicaOf(restored))).toBe(false);
  await recover(restored, {});
  await restored.node.joined;
  expect(hasNeighbours(replicaOf(restored))).toBe(true);
});

test("position: a node reports it while its store is closed, as for a snapshot", async () => {
  const cluster = new TestCluster();
  const first = await leaderOf([await cluster.open("a")]);
  await first.run("set", "k", "v");
  await first.node.close();
  cluster.group.lose(0);
  const { node } = await cluster.start("a");
  await node.close();
  const report = await node.cluster?.positionOf(node.cluster.self, []);
  expect(report).toMatchObject({ hasData: true, hasNeighbours: false });
});
