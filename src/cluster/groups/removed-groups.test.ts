// Goal: the remaining groups refuse a removed group and nobody else, and its nodes exit only once
// another group has confirmed the removal.
// @module-tag virtual-time
import { expect, onTestFinished, test, vi } from "vitest";
import { pause, until } from "../../platform/testing/wait.ts";
import type { Caller } from "../../replica/peers/peer-network.ts";
import { listChanges } from "../../state/keyspace/slots/group-list.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { TestGroups } from "../testing/groups.ts";
import { closeAll, TestCluster, untilWaiting } from "../testing/nodes.ts";
import { refusalOf } from "./removed-groups.ts";

test.for<[readonly number[], Caller, string | undefined]>([
  [[1], { nodeId: "leaving", group: 1 }, "GROUP_REMOVED"],
  [[1], { nodeId: "new", group: 3 }, undefined],
  [[0, 1], { nodeId: "new", group: 0 }, undefined],
])("removed groups: with %j removed, the answer to %j is %s", ([removed, caller, code]) => {
  expect(refusalOf({ own: 0 } as ClusterGroups, removed, caller)?.code).toBe(code);
});

test("removed groups: a node exits, and does not start, once the mark is confirmed", async () => {
  const revoked = vi.fn();
  const { nodes, clusters } = await new TestGroups().open({}, { revoked });
  onTestFinished(() => closeAll(nodes));
  const directory = { isMarkedRemoved: true, problem: null, copy: async () => {} };
  Object.assign(clusters[1].groups ?? {}, { directory });
  await pause(5000);
  expect(revoked).not.toHaveBeenCalled();
  const { slots } = nodes[0].node.engine;
  const removal = new Map([[1, { cluster: "0".repeat(32), floor: 0, removed: true }]]);
  await slots.change(listChanges(slots.rows, removal));
  await until(() => revoked.mock.calls.length > 0);
  expect(revoked.mock.calls[0]).toMatchObject([{ code: "GROUP_REMOVED", detail: "group 1" }]);
  await closeAll(nodes.splice(1));
  await expect(clusters[1].open("g1")).rejects.toThrow("GROUP_REMOVED");
});

test("removed groups: an empty node names the mark while it waits for a sender", async () => {
  const { nodes, clusters } = await new TestGroups().open();
  onTestFinished(() => closeAll(nodes));
  const [, cluster] = clusters;
  await nodes[1].node.checkpoint();
  await until(() => cluster.group.first > 1);
  await closeAll(nodes.splice(1));
  const directory = { isMarkedRemoved: false, problem: null, copy: async () => {} };
  Object.assign(cluster.groups ?? {}, { directory });
  const empty = await cluster.start("empty");
  onTestFinished(() => empty.node.close());
  await untilWaiting([empty], "NODE_NO_SENDER");
  directory.isMarkedRemoved = true;
  await untilWaiting([empty], "GROUP_REMOVED");
  nodes.push(await cluster.open("g1"));
  await empty.node.joined;
});

test("group number: a node remembers it, even if etcd is lost", async () => {
  const old = new TestCluster();
  await (await old.open("a")).node.close();
  const cluster = new TestCluster();
  cluster.disks.set("a", old.disks.get("a")!);
  cluster.placeNumber = 2;
  await expect(cluster.start("a")).rejects.toThrow(/DATA_DIR_OF_OTHER_GROUP.*group 0, not 2/);
  expect(await cluster.storage.connect().nodes()).toEqual([]);
  cluster.placeNumber = 0;
  await (await cluster.start("a")).node.close();
});
