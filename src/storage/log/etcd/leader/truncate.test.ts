// Goal: only the current leader deletes entries and liveness records, and only unneeded ones.
import { expect, test } from "vitest";
import type { LogIndex } from "../../../../base/brand.ts";
import { addMember, keys, leaderOn, other, termEnds } from "../testing/group.ts";
import { checkConditions, ModelEtcd, puts } from "../testing/model.ts";
import { Truncator } from "./truncate.ts";

/** A leader whose store holds all five entries. `truncate` returns the first that remains. */
async function truncatorOn(etcd: ModelEtcd) {
  const node = await leaderOn(etcd, [1, 2, 3, 4, 5]);
  node.heartbeat.synced = 5 as LogIndex;
  const truncator = new Truncator(node);
  const truncate = (pressed = false) => truncator.run(pressed).then(() => node.tail.first);
  return { ...node, truncator, truncate };
}

test("truncate: nothing is deleted from a log that has changed hands", () =>
  checkConditions({
    async prepare(etcd) {
      addMember(etcd, "2");
      return (await truncatorOn(etcd)).truncate;
    },
    rivals: { ...termEnds, "the last entry was replaced": puts(keys.entry(5)) },
    won: 3,
    lost: 1,
  }));

test("truncate: a liveness record is deleted only while it is silent", () =>
  checkConditions({
    async prepare(etcd) {
      addMember(etcd);
      const { truncator, outlive } = await truncatorOn(etcd);
      await outlive();
      return () => truncator.removeSilent().then(() => etcd.get(keys.syncedOf(other)));
    },
    rivals: {
      "another term has begun": puts(keys.leader),
      "the record was renewed": puts(keys.liveness(other)),
    },
    lost: "0",
  }));

test.for([
  ["the only other node is waiting", ["b waits"], false, 1],
  ["a node has restarted with less data", ["b 4", "b 1"], true, 2],
  ["a third node lags", ["b 3", "c 1"], false, 2],
  ["a third node lags, and space is short", ["b 3", "c 1"], true, 4],
  ["all nodes have everything", ["b 5"], false, 5],
] as const)("truncate: needed entries stay if %s", async ([, stores, pressed, first]) => {
  const etcd = new ModelEtcd();
  for (const [n, store] of stores.entries())
    addMember(etcd, store.slice(2), `b${n}`.repeat(16), store[0]);
  expect(await (await truncatorOn(etcd)).truncate(pressed)).toBe(first);
  expect(etcd.store.below(String(keys.entries.key))).toHaveLength(6 - first);
});

test("truncate: entries stay for a backup, and the store of a silent node is ignored", async () => {
  const etcd = new ModelEtcd();
  addMember(etcd, "5");
  const { truncator, truncate, outlive } = await truncatorOn(etcd);
  truncator.keptFrom = 2;
  expect(await truncate()).toBe(2);
  await outlive();
  expect(await truncate(true)).toBe(2);
});

test.for([
  ["stay for a node that is down", {}, 1],
  ["stay for a node that is waiting", { third: "c waits" }, 1],
  ["stay although a node that is not enrolled has them", { third: "d 5" }, 1],
  ["go once every node has them", { third: "c 5" }, 5],
  ["go if space is short", { pressed: true }, 5],
  ["go if there are too many", { keptEntriesMax: 4 }, 5],
  ["go in a purge", { purges: true }, 5],
] as const)("truncate: with three enrolled nodes, entries %s", async ([, given, first]) => {
  const scene = { third: "", pressed: false, purges: false, keptEntriesMax: 5, ...given };
  const etcd = new ModelEtcd();
  for (const nodeId of "abc") etcd.put(keys.node(nodeId), "address");
  addMember(etcd, "5");
  if (scene.third !== "") addMember(etcd, scene.third.slice(2), "cc".repeat(16), scene.third[0]);
  const { truncator, tail, limits } = await truncatorOn(etcd);
  limits.keptEntriesMax = scene.keptEntriesMax;
  await truncator.run(scene.pressed, scene.purges);
  expect(tail.first).toBe(first);
});

test("truncate: a long log is deleted in steps, which outlast the shortage", async () => {
  const etcd = new ModelEtcd();
  etcd.put(keys.node("down"), "address");
  addMember(etcd, "30000");
  const node = await leaderOn(etcd, [30_000]);
  node.heartbeat.synced = 30_000 as LogIndex;
  node.tail.first = 1;
  const firsts = new Set<number>();
  etcd.before = () => firsts.add(node.tail.first);
  const truncator = new Truncator(node);
  await truncator.run(true);
  expect(node.tail.first).toBe(20_001);
  await truncator.run(false);
  expect([firsts.size, node.tail.first]).toEqual([15, 30_000]);
});

test.for([
  ["go if a new node has its address", "host-c", 5],
  ["stay if the new node is elsewhere", "host-d", 1],
] as const)("truncate: the entries for an absent node %s", async ([, address, first]) => {
  const etcd = new ModelEtcd();
  for (const nodeId of "abc") etcd.put(keys.node(nodeId), `host-${nodeId}`);
  etcd.put(keys.node("d"), address);
  addMember(etcd, "5");
  addMember(etcd, "5", "dd".repeat(16), "d");
  expect(await (await truncatorOn(etcd)).truncate()).toBe(first);
});
