// Goal: a follower never starts from a store that has data under a retired key.
// Method: the leader is told that the follower has no such data.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { inStep } from "../cluster/testing/nodes.ts";
import { proofCall } from "../key-management/members.ts";
import {
  keepDataUnder,
  openPair,
  rewriteAll,
  storeValue,
} from "../key-management/testing/group.ts";
import { fresh } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import { until } from "../platform/testing/wait.ts";

test("retired key: a follower with data under it replaces its store by a snapshot", async () => {
  const { leader, follower } = await openPair();
  await storeValue(leader, follower);
  keepDataUnder(follower, 1);
  await leader.keys.rotate(fresh(), "storage", 0);
  await rewriteAll(leader, 1);
  interceptCall(leader.replica.node.peers, proofCall, async () => ({ clean: true, counted: [] }));
  const retired = leader.keys.retire(fresh(), 1);
  const { disk, alarms, replica } = follower;
  let afterPowerCut: string[] = [];
  vi.spyOn(replica.proposer, "refuse").mockImplementationOnce((error) => {
    afterPowerCut = disk.fork({ kind: "dropped" }).list("/data");
    replica.proposer.refuse(error);
  });
  await retired;
  await until(() => replica.state.haltedBy !== null);
  expect(afterPowerCut, "the store stays until a copy begins").not.toContain("incoming");
  await until(() => alarms.some((alarm) => alarm.startsWith("snapshot-received")));
  await inStep([leader, follower]);
  expect(await follower.run("get", "k")).toBe("$1\r\nv\r\n");
});
