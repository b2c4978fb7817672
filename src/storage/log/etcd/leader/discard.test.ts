// Goal: the end of a log is discarded only if no node can have extended it since it was read.
import { expect, test } from "vitest";
import { addMember, followerOn, keys, other, termEnds } from "../testing/group.ts";
import { checkConditions, ModelEtcd, puts } from "../testing/model.ts";
import { discardFrom } from "./discard.ts";

function followerOfOther(etcd: ModelEtcd) {
  addMember(etcd);
  etcd.put(keys.leader, other);
  return followerOn(etcd);
}

test("discard: nothing is deleted if the log or its leader has changed", () =>
  checkConditions({
    async prepare(etcd) {
      const node = await followerOfOther(etcd);
      await node.outlive();
      return async () => [await discardFrom(node, 2), etcd.get(keys.leader)];
    },
    isDecidedEarlier: true,
    rivals: {
      ...termEnds,
      "the last entry was replaced": puts(keys.entry(3)),
      "the leader has renewed its lease": puts(keys.liveness(other)),
    },
    won: [true, ""],
    lost: [false, other],
  }));

test("discard: it is refused under a live leader, and for entries that were not read", async () => {
  const node = await followerOfOther(new ModelEtcd());
  expect(await discardFrom(node, 2)).toBe(false);
  await node.outlive();
  expect(await discardFrom(node, 4)).toBe(false);
});
