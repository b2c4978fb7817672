// Goal: a running leader keeps entries for a third store exactly while five machines vote.
// @module-tag etcd
import { expect, onTestFinished, test } from "vitest";
import type { LogIndex } from "../../src/base/brand.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { copiesMinOf } from "../../src/replica/api/machine-api.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot, openTestLog } from "../support/etcd-log.ts";

test("copies: the log is truncated at two stores only with fewer than five voters", async () => {
  const etcd = await EtcdCluster.start();
  onTestFinished(() => etcd.stop());
  const voters = [..."abcd"];
  const options = { root: newRoot(), copiesMin: () => copiesMinOf({ voters }) };
  const open = async (id: string) => new ListNode((await openTestLog(etcd, id, options)).log);
  const a = await open("A");
  await a.follow();
  const b = (await open("B")).followAlways();
  voters.push("e");
  await a.appendMany(1, 5);
  await b.log.truncate(6 as LogIndex);
  await until(() => a.log.members.some(({ nodeId, synced }) => nodeId === "B" && synced === 5));
  await a.log.truncate(6 as LogIndex);
  expect(a.log.first).toBe(1);
  voters.pop();
  await until(() => a.log.first === 5);
  for (const { log } of [b, a]) await log.close();
});
