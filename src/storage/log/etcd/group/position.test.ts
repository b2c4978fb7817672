// Goal: a node notices that etcd has truncated, lost or replaced the entry at its position.
import { expect, test } from "vitest";
import { keys } from "../testing/group.ts";
import { ModelEtcd } from "../testing/model.ts";
import { compareWithLog } from "./position.ts";

test("position: a log continues it only without a gap, and with the same revision", async () => {
  const etcd = new ModelEtcd();
  etcd.put(keys.entry(5), "entry");
  const compare = (index: number, revision = 0) =>
    compareWithLog(etcd.ports.channel, keys, { index, revision });
  const found = await Promise.all([3, 4, 5, 6].map((index) => compare(index)));
  expect(found.map(({ continuity }) => continuity)).toEqual([
    "behind",
    "continues",
    "continues",
    "ahead",
  ]);
  const { revision } = found[2];
  expect((await compare(5, revision)).continuity).toBe("continues");
  etcd.put(keys.entry(5), "other");
  expect((await compare(5, revision)).continuity).toBe("differs");
});
