// Goal: the log survives the loss of any etcd member, and never confirms an old term.
// Method: kill and stop members of a real cluster while a node appends and reads.
// @module-tag etcd

import { afterAll, beforeAll, expect, test } from "vitest";
import type { LogIndex } from "../../src/base/brand.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { ListNode } from "../../src/storage/log/cluster-suite.ts";
import { numbered } from "../../src/storage/log/suite.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot, openTestLog } from "../support/etcd-log.ts";

let etcd: EtcdCluster;
beforeAll(async () => {
  etcd = await EtcdCluster.start({ members: 3 });
});
afterAll(() => etcd.stop());

test("members: appends continue while each etcd member is killed once", async () => {
  const limits = { validMs: 3000 };
  const { log } = await openTestLog(etcd, "A", { limits });
  const node = new ListNode(log);
  await node.follow();
  let number = 0;
  let busy = true;
  const writing = (async () => {
    while (busy) await node.append(numbered(++number));
  })();
  for (const n of [0, 1, 2]) {
    await etcd.kill(n);
    const before = number;
    await until(() => number >= before + 20);
    etcd.startMember(n);
    await etcd.ready();
  }
  busy = false;
  await writing;
  expect(node.entries).toEqual(Array.from({ length: number }, (_, n) => numbered(n + 1)));
  await log.close();
});

test("members: the leader and all members stay when etcd answers nobody for a while", async () => {
  const options = { root: newRoot(), limits: { validMs: 2000 } };
  const a = await openTestLog(etcd, "A", options);
  await new ListNode(a.log).follow();
  const b = await openTestLog(etcd, "B", options);
  new ListNode(b.log).followAlways();
  await until(() => a.log.members.length === 2);
  const state = () => [a.log.term, a.log.self.incarnation, b.log.self.incarnation];
  const before = state();
  for (const [first, second] of [
    [b, a],
    [a, b],
  ] as const) {
    first.network.paused = pause(2600);
    second.network.paused = pause(2800);
    await pause(4000);
    expect(state()).toEqual(before);
  }
  await Promise.all([a.log.close(), b.log.close()]);
});

test("members: a node that confirms every read never reads without asking etcd", async () => {
  const { log, network } = await openTestLog(etcd, "A", { limits: { confirmReads: true } });
  const node = new ListNode(log);
  await node.follow();
  await log.barrier();
  expect([log.leads, log.mayRead]).toEqual([true, false]);
  network.cut = true;
  const asked = log.barrier().then(() => "confirmed");
  expect(await Promise.race([asked, pause(300)])).toBe(undefined);
  network.cut = false;
  expect(await asked).toBe("confirmed");
  await log.close();
});

test("members: a node that resigns while etcd is away leads again in another term", async () => {
  const { log, network } = await openTestLog(etcd, "A");
  const node = new ListNode(log);
  await node.follow();
  await node.appendMany(1, 10);
  const { term } = log;
  network.cut = true;
  for (const number of [11, 12, 13]) void node.append(numbered(number));
  await log.resign();
  expect(log.leads).toBe(false);
  network.cut = false;
  await node.follow();
  expect(log.term).toBeGreaterThan(term);
  await node.appendMany(101, 110);
  expect(node.entries.length).toBe(log.last);
  await log.close();
});

test("members: a node that was away for a short time needs only the log", async () => {
  const root = newRoot();
  const limits = { storesMin: 1, keptMs: 60_000 };
  const open = async (nodeId: string, entries: Buffer[] = []): Promise<ListNode> =>
    new ListNode((await openTestLog(etcd, nodeId, { root, limits })).log, entries);
  const a = await open("A");
  await a.follow();
  await a.appendMany(1, 10);
  for (const before of [5, 11]) await a.log.truncate(before as LogIndex);
  expect(a.log.first).toBe(1);
  const b = (await open("B", a.entries.slice(0, 3))).followAlways();
  await until(() => b.entries.length >= 10);
  await Promise.all([a.log.close(), b.log.close()]);
});

test("members: a member that was cut off does not confirm an old term", async () => {
  const root = newRoot();
  const endpoints = etcd.endpoints;
  const servers = { endpoints: endpoints.slice(0, 1) };
  const old = new ListNode((await openTestLog(etcd, "A", { root, servers })).log);
  await old.follow();
  await old.append(numbered(1));
  etcd.signal(0, "SIGSTOP");
  const others = { endpoints: endpoints.slice(1) };
  const next = new ListNode((await openTestLog(etcd, "B", { root, servers: others })).log);
  await next.follow();
  await next.append(numbered(2));
  for (const n of [1, 2]) etcd.signal(n, "SIGSTOP");
  const asked = old.log.barrier().then(
    () => "confirmed",
    () => "refused",
  );
  await pause(50);
  etcd.signal(0, "SIGCONT");
  // The member may already have received the takeover. Then the node is refused immediately.
  expect(await Promise.race([asked, pause(500)])).not.toBe("confirmed");
  for (const n of [1, 2]) etcd.signal(n, "SIGCONT");
  expect(await asked).toBe("refused");
  await Promise.all([old.log.close(), next.log.close()]);
});

test("members: the named successor leads next, or another node if it cannot", async () => {
  const root = newRoot();
  const nodes: ListNode[] = [];
  for (const name of "ABCD")
    nodes.push(new ListNode((await openTestLog(etcd, name, { root })).log));
  const [a, b, c, idle] = nodes as [ListNode, ListNode, ListNode, ListNode];
  await a.follow();
  for (const node of [b, c]) node.follow().catch(() => {});
  let leader = a;
  for (const next of [c, a, b, a, idle]) {
    await leader.log.resign(next.log.self.incarnation);
    leader.follow().catch(() => {});
    await until(() => nodes.some(({ log }) => log.leads));
    leader = nodes.find(({ log }) => log.leads) as ListNode;
    expect(leader === next).toBe(next !== idle);
  }
  await Promise.all(nodes.map(({ log }) => log.close()));
});
