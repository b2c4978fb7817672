// Goal: nodes keep a small etcd usable, and free its space themselves if it is full after all.
// Method: write more than the quota of a real server, or raise its alarm.
// @module-tag etcd

import { expect, test } from "vitest";
import type { LogIndex } from "../../src/base/brand.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { method } from "../../src/storage/log/etcd/client/requests.ts";
import { numbered } from "../../src/storage/log/suite.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot, openTestLog } from "../support/etcd-log.ts";

const quotaBytes = 48 << 20;
const entryBytes = 100_000;

async function openNodes(): Promise<{ etcd: EtcdCluster; a: ListNode; b: ListNode }> {
  const etcd = await EtcdCluster.start({ flags: [`--quota-backend-bytes=${quotaBytes}`] });
  const root = newRoot();
  const nodes = new Map<string, ListNode>();
  const durable = async ({ nodeId }: { nodeId: string }) =>
    nodes.get(nodeId)?.entries.length as LogIndex;
  const options = { root, limits: { quotaBytes }, durable };
  for (const nodeId of ["A", "B"])
    nodes.set(nodeId, new ListNode((await openTestLog(etcd, nodeId, options)).log));
  const [a, b] = [...nodes.values()] as [ListNode, ListNode];
  await a.follow();
  return { etcd, a, b: b.followAlways() };
}

async function close(etcd: EtcdCluster, nodes: readonly ListNode[]): Promise<void> {
  await Promise.all(nodes.map(({ log }) => log.close()));
  await etcd.stop();
}

test("space: writers slow down, and stop before etcd is full", async () => {
  const { etcd, a, b } = await openNodes();
  const total = Math.floor((1.5 * quotaBytes) / entryBytes);
  const writing = (async () => {
    for (let n = 1; n <= total; n++) await a.append(numbered(n, entryBytes));
  })();
  // No store holds anything, so nothing can be deleted.
  let before = -1;
  while (before < a.entries.length) {
    before = a.entries.length;
    await pause(2500);
  }
  expect(a.entries.length * entryBytes).toBeGreaterThan(quotaBytes / 4);
  expect(a.entries.length).toBeLessThan(total);
  expect(a.log.mayRead).toBe(true);
  const flushes = setInterval(() => {
    for (const { log, entries } of [a, b]) void log.truncate((entries.length + 1) as LogIndex);
  }, 50);
  await writing;
  clearInterval(flushes);
  await close(etcd, [a, b]);
});

test("space: the nodes free a full etcd, and writing goes on", async () => {
  const { etcd, a, b } = await openNodes();
  await a.appendMany(1, 100);
  await until(() => b.entries.length >= 100);
  const [activate, noSpace] = [1, 1];
  await etcd.call(method.alarm, new MessageWriter().integer(1, activate).integer(3, noSpace));
  await a.appendMany(101, 120);
  await until(() => b.entries.length >= 120);
  expect(b.entries).toEqual(a.entries);
  await close(etcd, [a, b]);
});
