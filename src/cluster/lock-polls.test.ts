// Goal: SET NX is answered like a read only by a leader that is sure to have the newest data. Any
// other node could report a lock as taken that has already been released.
// @module-tag virtual-time
import { expect, test } from "vitest";
import type { TestNode } from "../node/testing/harness.ts";
import { Args } from "../state/commands/args.ts";
import { set } from "../state/commands/strings/set.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "./testing/nodes.ts";

test("lock polls: only a leader with a valid lease answers them without the log", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  const isRead = ({ node }: TestNode): boolean =>
    node.engine.changesNothing({}, set, 0, Args.of("lock", "other", "nx"));
  expect(isRead(leader)).toBe(false);
  await leader.run("set", "lock", "owner", "nx");
  await inStep(nodes);
  expect(nodes.filter(isRead)).toEqual([leader]);
  cluster.group.answers = false;
  expect(isRead(leader)).toBe(false);
  cluster.group.answers = true;
  await closeAll(nodes);
});
