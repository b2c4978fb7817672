// Goal: a cluster claims that its own etcd is clean only after every machine has searched its
// files, and never defragments a member while that could cost the quorum or delay writes.
// Method: whole nodes, beside a model of etcd's files. test/cluster/machines.test.ts uses etcd.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, TestCluster } from "../../cluster/testing/nodes.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { until } from "../../platform/testing/wait.ts";
import type { ErasureStatus } from "../../replica/api/erasure-api.ts";
import type { EtcdRemains, EtcdSearch } from "../../replica/api/machine-api.ts";
import { certified, erase, shiftedClock } from "../testing/erasing.ts";
import { etcdFiles } from "./remains.ts";

function modelOfEtcd() {
  const members = ["a", "b"].map((id) => {
    const files: EtcdRemains["kind"][] = ["open-wal", "database"];
    return { id, clientUrl: id, isLearner: false, isUp: true, hasCaughtUp: true, files };
  });
  const etcd = { members, usedBytes: 1000, appliedIndex: 10_000, calls: [] as string[] };
  const cleaner = {
    compact: async () => void etcd.calls.push("compact"),
    statusOf: async () => etcd,
    defragment: async (id: string) => {
      etcd.calls.push(`defragment ${id}`);
      for (const member of members.filter((one) => one.id === id))
        member.files = member.files.filter((kind) => kind !== "database");
    },
    fill: async () => {
      etcd.calls.push("fill");
      etcd.appliedIndex += 1024;
      for (const member of members) member.files = member.files.filter((one) => one !== "open-wal");
    },
  };
  const machineAt = (at: number) => ({
    file: { address: members[at].id, memberId: members[at].id, voters: [], learners: [] },
    members: { examine: async () => members },
    cleaner,
    searchEtcd: async ({ scope }: EtcdSearch) => {
      const kind = members[at].files.find((one) => scope === "all" || one === scope);
      return kind === undefined ? null : { kind, path: kind };
    },
  });
  return { etcd, machineAt };
}

async function openPair() {
  const cluster = new TestCluster();
  const { clock, shift } = shiftedClock();
  const nodes = [await cluster.open("a", {}, { clock }), await cluster.open("b", {}, { clock })];
  onTestFinished(() => closeAll(nodes));
  const { etcd, machineAt } = modelOfEtcd();
  for (const [at, node] of nodes.entries())
    Object.assign(replicaOf(node).node.cluster as object, { machine: machineAt(at) });
  const [leader] = nodes;
  const status = () => leader.node.erasure.status("");
  const passUntil = (holds: (now: ErasureStatus) => boolean) =>
    until(async () => {
      shift.ms += 1000;
      return holds(await status());
    });
  const untilClean = () => passUntil(({ keksToReplace }) => keksToReplace.length === 0);
  return { etcd, leader, status, passUntil, untilClean };
}

type Etcd = ReturnType<typeof modelOfEtcd>["etcd"];

test("own etcd: an urgent erasure cleans it before the certificate", async () => {
  const { etcd, leader, status } = await openPair();
  expect(await certified(leader, await erase(leader, "t:"))).not.toContain(etcdFiles);
  expect(etcd.calls).toEqual(["compact", "defragment a", "defragment b", "fill"]);
  expect((await status()).keksToReplace).toEqual([]);
});

test("own etcd: any other erasure writes no filler, and keeps the risk until later", async () => {
  const { etcd, leader, status, untilClean } = await openPair();
  const id = "1".repeat(32);
  await leader.node.erasure.erase(id, { prefixes: [], urgent: false, now: false });
  expect(await certified(leader, id)).toContain(etcdFiles);
  expect((await status()).unchecked[0]).toContain("etcd replaces it within hours");
  expect((await status()).keksToReplace).toHaveLength(1);
  for (const member of etcd.members) member.files = [];
  await untilClean();
  expect(etcd.calls).toEqual(["compact", "defragment a", "defragment b"]);
});

test.each([
  ["is down or behind", (etcd: Etcd, is: boolean) => (etcd.members[1].isUp = !is)],
  ["without a vote", (etcd: Etcd, is: boolean) => (etcd.members[1].isLearner = is)],
  ["17 MiB of live data", (etcd: Etcd, is: boolean) => (etcd.usedBytes = (is ? 17 : 16) << 20)],
])("own etcd: `%s` postpones the defragmentation, but not the cycle", async (reason, set) => {
  const { etcd, leader, status, untilClean } = await openPair();
  set(etcd, true);
  expect(await certified(leader, await erase(leader, "t:"))).toContain(etcdFiles);
  expect(etcd.calls.join()).not.toMatch(/defragment|fill/);
  expect((await status()).unchecked[0]).toContain(reason);
  expect(await status()).toMatchObject({ problem: "", keksToReplace: [expect.any(String)] });
  expect(leader.alarms.join()).not.toContain("erasure-blocked");
  set(etcd, false);
  for (const member of etcd.members) member.files = ["database"];
  await untilClean();
});

test.each([
  ["other on b", (etcd: Etcd) => etcd.members[1].files.push("other")],
  ["closed-wal on b", (etcd: Etcd) => etcd.members[1].files.push("closed-wal")],
  ["member c", (etcd: Etcd) => etcd.members.push({ ...etcd.members[0], id: "c" })],
])("own etcd: %s keeps the risk, and is named", async (reason, spoil) => {
  const { etcd, leader, status, passUntil } = await openPair();
  spoil(etcd);
  const id = await erase(leader, "t:");
  await passUntil(({ certificate }) => certificate === 1);
  expect(await certified(leader, id)).toContain(etcdFiles);
  expect((await status()).unchecked[0]).toContain(reason);
  expect((await status()).keksToReplace).toHaveLength(1);
});

test("own etcd: a young one gets filler until it has forgotten its first entries", async () => {
  const { etcd, leader } = await openPair();
  etcd.appliedIndex = 0;
  await certified(leader, await erase(leader, "t:"));
  expect(etcd.appliedIndex).toBeGreaterThan(5000);
});
