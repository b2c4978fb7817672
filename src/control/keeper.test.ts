// Goal: no epoch is used twice, even if several callers plan concurrently.
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { planIncarnation } from "./planning.ts";
import { TestKek, TestNode, testRandom } from "./testing/world.ts";

test("keeper: a follower that becomes the leader plans other epochs than before", async () => {
  const random = testRandom(900);
  const node = await TestNode.start({ disk: new MemoryDisk(), random, keks: [new TestKek(7)] });
  await node.write();
  const { keeper, state } = node;
  const take = () => keeper.take((document) => planIncarnation(state, document, random));
  const [one, other] = await Promise.all([take(), take()]);
  for (const [keyId, epoch] of one.epochs) expect(other.epochs.get(keyId)).toBe(epoch + 1);
  expect(keeper.epochOf(1)).toBe(other.storage?.epoch);
});
