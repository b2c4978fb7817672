// Goal: the log fills no disk, and a rescue deletes only entries that enough stores hold.
import { expect, test } from "vitest";
import type { LogIndex } from "../../../../base/brand.ts";
import { encodeLiveness } from "../format/liveness.ts";
import { addMember, followerOn, keys, leaderOn, other, self, termEnds } from "../testing/group.ts";
import { checkConditions, ModelEtcd } from "../testing/model.ts";
import { Space } from "./space.ts";

test("space: a rescue deletes nothing from a log that has changed hands", () =>
  checkConditions({
    async prepare(etcd) {
      addMember(etcd);
      const node = await followerOn(etcd);
      node.heartbeat.synced = 3 as LogIndex;
      const durable = async () => 2 as LogIndex;
      const space = new Space({ ...node, ...node.limits, durable, obstacle: () => null });
      return () => space.rescue().then(() => etcd.store.below(String(keys.entries.key)).length);
    },
    rivals: termEnds,
    won: 2,
    lost: 3,
  }));

/** Checks an etcd with a quota of 2048, beside which another machine has `free`. All are in MiB. */
async function checked({ used = 0, file = 0, free = 0, isDown = false }) {
  const etcd = new ModelEtcd();
  const key = keys.liveness(other);
  const record = { ...self, nodeId: "b", validMs: 2000, clockMs: 0, etcdFreeBytes: free * 2 ** 20 };
  etcd.put(key, encodeLiveness(key, record, null));
  const node = await leaderOn(etcd);
  if (isDown) await node.outlive();
  Object.assign(etcd.store, { usedBytes: used << 20, fileBytes: (file || used) << 20 });
  const durable = async () => 0 as LogIndex;
  const space = new Space({ ...node, ...node.limits, durable, obstacle: () => null });
  await space.check();
  return { pressed: space.pressed, admits: space.roomBytes > 0, file: etcd.store.fileBytes >> 20 };
}

test("space: the retention ends before the log fills a machine's disk", async () => {
  expect(await checked({ used: 200, free: 390 })).toMatchObject({ pressed: true, admits: true });
});

test.for([
  ["the disk has room", { used: 200, free: 410 }],
  ["other files have filled the disk", { used: 60, free: 1 }],
  ["the machine with the full disk is down", { used: 200, free: 1, isDown: true }],
] as const)("space: the retention continues if %s", async ([, scene]) => {
  expect(await checked(scene)).toMatchObject({ pressed: false, admits: true });
});

test("space: etcd's file shrinks only if the disk needs that, and a copy fits", async () => {
  const fileWith = async (free: number) => (await checked({ used: 20, file: 400, free })).file;
  expect([await fileWith(300), await fileWith(500), await fileWith(10)]).toEqual([20, 400, 400]);
});

test("space: a rescue deletes a long log in steps", async () => {
  const etcd = new ModelEtcd();
  const node = await followerOn(etcd, [9000]);
  node.tail.first = 1;
  node.heartbeat.synced = 9000 as LogIndex;
  let steps = 0;
  etcd.before = ({ success }) => (steps += Number(success[0].kind === "delete"));
  const durable = async () => 0 as LogIndex;
  await new Space({
    ...node,
    ...node.limits,
    limits: { storesMin: 1 },
    durable,
    obstacle: () => null,
  }).rescue();
  expect(steps).toBe(5);
});
