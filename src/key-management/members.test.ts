// Goal: a check that needs every node never skips one that falls silent while the check is running.
import { expect, test } from "vitest";
import type { KeyFiles } from "./key-files.ts";
import { requireLevelAtMembers, requireUnusedByMembers } from "./members.ts";

/** A leader whose follower has an old build and old data, and is declared dead at that step. */
function leaderOf(diesDuring: "listing" | "call"): KeyFiles {
  const self = { nodeId: "a", incarnation: "1", alive: true };
  const other = { nodeId: "b", incarnation: "2", alive: true, clientAddress: "b:6380" };
  const answer = async <T>(step: typeof diesDuring, result: T): Promise<T> => {
    if (step === diesDuring) other.alive = false;
    return result;
  };
  const report = { featureLevelMax: 1, clean: false, counted: [{ surface: "record", count: 1 }] };
  const cluster = {
    self,
    members: [self, other],
    root: { nodes: () => answer("listing", [other]) },
  };
  const node = {
    cluster,
    identity: { id: "a" },
    build: { levelMax: 2 },
    scheduler: { delay: async () => {} },
    peers: { atNode: () => answer("call", report) },
  };
  return { node, cluster, machine: { appliedIndex: 200 } } as unknown as KeyFiles;
}

test.each(["listing", "call"] as const)(
  "members: a node that dies during a %s counts",
  async (step) => {
    await expect(requireLevelAtMembers(leaderOf(step), 2)).rejects.toThrow("UPGRADE_REFUSED");
    await expect(requireUnusedByMembers(leaderOf(step), 1)).rejects.toThrow("KEY_NODE_DOWN");
  },
);

test.each([
  ["waits for a node that is catching up", 200, "clean"],
  ["gives up on a node that has stalled", 120, "KEY_IN_USE"],
])("members: a retirement %s", async (_, indexMax, outcome) => {
  const leader = leaderOf("call");
  let appliedIndex = 0;
  const delay = async (): Promise<void> => {
    appliedIndex = Math.min(appliedIndex + 1, indexMax);
  };
  const counted = [{ surface: "record", count: 1 }];
  const atNode = async () => ({ appliedIndex, clean: appliedIndex === 200, counted });
  Object.assign(leader.node, { scheduler: { delay }, peers: { atNode } });
  const ended = requireUnusedByMembers(leader, 1).then(
    () => "clean",
    ({ code }) => code,
  );
  expect(await ended).toBe(outcome);
});
