// Goal: after etcd was restored from a backup, nobody acknowledges writes on the shorter log, until
// an operator lets the node with the newest state continue it.
// Method: stop a real etcd server, put an older copy of its data back, start it again.
// @module-tag etcd

import { expect, test } from "vitest";
import type { LogIndex } from "../../src/base/brand.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { etcdLogDefaults } from "../../src/storage/log/etcd/format/limits.ts";
import { numbered } from "../../src/storage/log/suite.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot, openTestLog } from "../support/etcd-log.ts";

test("etcd restored: no node leads before one continues the log with its state", async () => {
  const etcd = await EtcdCluster.start();
  const root = newRoot();
  const open = async (nodeId: string, entries: readonly Buffer[] = []): Promise<ListNode> =>
    new ListNode((await openTestLog(etcd, nodeId, { root })).log, entries);

  const a = await open("A");
  await a.follow();
  await a.appendMany(1, 30);
  await etcd.stop();
  etcd.copyData("save");
  await etcd.restart();
  await a.appendMany(31, 50);
  const old = a.entries.slice(0, 30);
  await etcd.stop();
  etcd.copyData("restore");
  await etcd.restart();

  // The leader of the lost entries finds out with its next write.
  const deposed = a.log.deposed();
  let acknowledged = 0;
  a.log.append(numbered(51), () => acknowledged++);
  await deposed;
  await expect(a.follow()).rejects.toMatchObject({ code: "LOG_LOST" });
  const b = await open("B", old);
  const following = b.follow();
  const same = await open("D", a.entries);
  await expect(same.follow()).rejects.toMatchObject({ code: "LOG_LOST" });
  await pause(etcdLogDefaults.validMs * 1.5);
  expect([b.log.leads, acknowledged]).toEqual([false, 0]);

  expect(await a.log.adopt(51 as LogIndex, numbered(51))).toBe(true);
  expect(await a.log.adopt(51 as LogIndex, numbered(52))).toBe(false);
  await expect(following).rejects.toMatchObject({ code: "LOG_TRUNCATED" });
  await a.follow();
  same.followAlways();
  await a.appendMany(52, 60);
  await until(() => same.entries.length >= 60);
  const c = await open("C", a.entries.slice(0, 50));
  c.followAlways();
  await until(() => c.entries.length >= 60);
  expect(c.entries).toEqual(a.entries);
  await Promise.all([a, b, c, same].map(({ log }) => log.close()));
  await etcd.stop();
});
