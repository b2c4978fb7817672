// Goal: every node sees the groups of a cluster, their leaders and their slots. Only the leader of
// a group can declare which slots it owns.
// Method: the logs of two groups against a real etcd server, with short periods.
// @module-tag etcd
import { afterAll, beforeAll, expect, test } from "vitest";
import { formatSlots } from "../../src/base/slots.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { systemClock as clock } from "../../src/platform/process/clock.ts";
import { systemScheduler as scheduler } from "../../src/platform/process/scheduler.ts";
import type { DirectoryTrust } from "../../src/storage/log/cluster-directory.ts";
import type { LivenessKeys } from "../../src/storage/log/cluster-log.ts";
import { type EtcdGroups, openEtcdGroups } from "../../src/storage/log/etcd/groups.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot, openTestLog, type TestLog } from "../support/etcd-log.ts";

let etcd: EtcdCluster;
const root = newRoot();
const opened: EtcdGroups[] = [];
const generous = { timeout: 20_000 };

beforeAll(async () => {
  etcd = await EtcdCluster.start();
});
afterAll(async () => {
  for (const groups of opened) await groups.close();
  await etcd.stop();
});

const anyLiveness: LivenessKeys = {
  sign: () => ({ keyId: 1, tag: Buffer.alloc(32) }),
  isValid: () => true,
  report: () => {},
};

const directory: DirectoryTrust = {
  permit: async () => ({ document: false, leader: true }),
  supersedes: () => false,
  livenessKeys: anyLiveness,
  conflict: null,
  foundingCount: 0,
  removed: [],
  report: () => {},
};

async function open(group: number, count: number): Promise<EtcdGroups> {
  const servers = { connect: (url: string) => new GrpcConnection(url), endpoints: etcd.endpoints };
  const groups = await openEtcdGroups({ servers, root, clock, scheduler, group, count });
  // Every liveness record is accepted. hostile.test.ts has the real keys.
  groups.trust({ livenessKeysOf: () => anyLiveness, listed: [], directory });
  opened.push(groups);
  return groups;
}

/** Opens the log of a group, and leads it. */
async function lead(group: number): Promise<TestLog> {
  const found = await openTestLog(etcd, `node-${group}`, {
    root: `${root}/${group}`,
    livenessKeys: anyLiveness,
  });
  for await (const _ of found.log.follow(found.log.first));
  return found;
}

const seen = ({ all }: EtcdGroups): unknown =>
  all.map(({ group, slots, leader }) => [group, formatSlots(slots), leader?.nodeId]);

test("groups: all nodes see the slots and the leader of each group", async () => {
  const zero = await open(0, 2);
  const one = await open(1, 2);
  expect([zero.firstSlots, one.firstSlots]).toEqual(["0-8191", "8192-16383"]);
  // The number in etcd gives slots only to a node whose setting confirms it.
  expect(await open(2, 3)).toMatchObject({ firstSlots: "none", foundingProblem: null });
  expect(await open(1, 5)).toMatchObject({
    firstSlots: "none",
    foundingProblem: expect.stringContaining("--groups is 5"),
  });
  expect(zero.all).toEqual([]);

  const logs = [await lead(0), await lead(1)] as const;
  zero.publish("0-8191", logs[0].log.self.incarnation);
  one.publish("8192-16383", logs[1].log.self.incarnation);
  const both = [
    [0, "0-8191", "node-0"],
    [1, "8192-16383", "node-1"],
  ];
  for (const groups of [zero, one]) await expect.poll(() => seen(groups), generous).toEqual(both);

  // A node that is not the leader has stale information.
  zero.publish("none", "somebody else");
  await zero.directory.copy();
  await zero.refresh();
  expect(seen(zero)).toEqual(both);
  expect(zero.contestant).toBeNull();

  // After a move, the new owner publishes last.
  one.publish("8000-16383", logs[1].log.self.incarnation);
  const moved = [
    [0, "0-7999", "node-0"],
    [1, "8000-16383", "node-1"],
  ];
  await expect.poll(() => seen(zero), generous).toEqual(moved);
  // If the old owner keeps its claim, as a restored group does, both serve these slots.
  await expect.poll(() => [zero.contestant, one.contestant], generous).toEqual([1, 0]);

  logs[1].network.cut = true;
  await expect.poll(() => zero.all[1]?.leader, generous).toBeNull();
  expect(zero.contestant).toBeNull();
  logs[1].network.cut = false;
  for (const { log } of logs) await log.close();
});
