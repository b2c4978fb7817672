// Goal: a check of the members fails if any one of them is not ready, does not answer, or falls
// silent while the check is running.
import { expect, test } from "vitest";
import { key } from "../control/testing/cluster.ts";
import type { KeyFiles } from "./key-files.ts";
import {
  appliedByMembers,
  awaitApplied,
  requireCapableMembers,
  requireEncryptedStores,
  requireHeld,
  requireKekAtMembers,
  requireKekInOtherGroups,
  requireLevelAtMembers,
  requireUnusedByMembers,
} from "./members.ts";

/** A leader whose follower has an old build and old data, and is declared dead at that step. */
function leaderOf(diesDuring: "listing" | "call"): KeyFiles {
  const self = { nodeId: "a", incarnation: "1", alive: true };
  const other = { nodeId: "b", incarnation: "2", alive: true, clientAddress: "b:6380" };
  const answer = async <T>(step: typeof diesDuring, result: T): Promise<T> => {
    if (step === diesDuring) other.alive = false;
    return result;
  };
  const report = { featureLevelMax: 1, counted: [{ surface: "record", count: 1 }] };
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
    await expect(requireUnusedByMembers(leaderOf(step), [1])).rejects.toThrow("KEY_NODE_DOWN");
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
  const atNode = async () => ({ appliedIndex, counted: appliedIndex === 200 ? [] : counted });
  Object.assign(leader.node, { scheduler: { delay }, peers: { atNode } });
  const ended = requireUnusedByMembers(leader, [1]).then(
    () => "clean",
    ({ code }) => code,
  );
  expect(await ended).toBe(outcome);
});

const ready = {
  state: "serving",
  appliedIndex: 200,
  featureLevelMax: 2,
  cluster: { heldKeys: [4], kekIds: ["new"], incapable: null },
  counted: [],
};

/** A leader with two followers, of which `b` is ready for everything and `c` answers like this. */
function leaderWith(answer: object, isAlive = true): KeyFiles {
  const leader = leaderOf("call");
  const members = ["a", "b", "c"].map((nodeId, at) => {
    return { nodeId, incarnation: `${at + 1}`, alive: isAlive || nodeId !== "c" };
  });
  const atNode = async ({ nodeId }: { nodeId: string }) => {
    if (nodeId !== "c") return ready;
    if (answer instanceof Error) throw answer;
    return { ...ready, ...answer };
  };
  const groups = { own: 0, all: [{ group: 1, members }] };
  Object.assign(leader.cluster as object, {
    members,
    groups,
    root: { nodes: async () => members },
  });
  Object.assign(leader.node, { peers: { atNode }, keystore: new Set([4]) });
  return Object.assign(leader, { control: { keyringIndex: 200 } });
}

const has = (surface: string) => ({ counted: [{ surface, count: 1 }] });
const checks: [
  string,
  (leader: KeyFiles) => Promise<void>,
  unready: object[],
  needsAll: boolean,
][] = [
  [
    "hold the key",
    (leader) => requireHeld(leader, key(4)),
    [{ cluster: { heldKeys: [2] } }],
    false,
  ],
  [
    "have a KEK",
    (leader) => requireKekAtMembers(leader, ["new", "spare"]),
    [{ cluster: { kekIds: ["old"] } }],
    false,
  ],
  [
    "have a KEK of this group",
    (leader) => requireKekInOtherGroups(leader, ["new"]),
    [{ cluster: { kekIds: ["old"] } }],
    false,
  ],
  [
    "be able to encrypt",
    requireCapableMembers,
    [{ state: "waiting" }, { appliedIndex: 199 }, { cluster: { incapable: "no KEK" } }],
    true,
  ],
  ["have no plaintext", requireEncryptedStores, [has("store segment"), has("linked file")], true],
  [
    "support the level",
    (leader) => requireLevelAtMembers(leader, 2),
    [{ featureLevelMax: 1 }],
    true,
  ],
  ["not use the key", (leader) => requireUnusedByMembers(leader, [1]), [has("log entry")], true],
];

test.each(checks)("members: each must confirm to %s", async (_, check, unready, needsAll) => {
  await check(leaderWith({}));
  for (const answer of [...unready, new Error("no answer")])
    await expect(check(leaderWith(answer))).rejects.toThrow(/ c( of group 1)?: /);
  const withoutOne = check(leaderWith(new Error("no answer"), false));
  await (needsAll ? expect(withoutOne).rejects.toThrow("node c, last seen") : withoutOne);
});

test("members: the leader must hold the key and support the level itself", async () => {
  await expect(requireHeld(leaderWith({}), key(5))).rejects.toThrow("CRYPTO_KEY_UNKNOWN");
  await expect(requireLevelAtMembers(leaderWith({}), 3)).rejects.toThrow("node a");
});

test("members: a silent node has an unknown position, which may be an error", async () => {
  const leader = leaderWith(new Error("no answer"));
  expect(await appliedByMembers(leader, false)).toEqual([200, 0]);
  await expect(appliedByMembers(leader, true)).rejects.toThrow("no answer");
});

test("members: the leader waits for the slowest node to apply an entry", async () => {
  const slowest = { appliedIndex: 190 };
  const leader = leaderWith(slowest);
  Object.assign(leader.node.scheduler, { delay: async () => slowest.appliedIndex++ });
  await awaitApplied(leader, 200);
  expect(slowest.appliedIndex).toBe(200);
});
