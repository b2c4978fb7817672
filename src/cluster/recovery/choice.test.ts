// Goal: a recovery chooses a node only if that loses no write and disturbs no running group.
// Method: a group that could be recovered, except for one obstacle at a time.
import { expect, test, vi } from "vitest";
import { type Position, positionAt } from "../../control/positions.ts";
import type { RecoveryRequest } from "../../replica/api/recovery-api.ts";
import { testDatabase } from "../testing/documents.ts";
import { adoptCall, Recovery } from "./recovery.ts";

const own = await testDatabase();

/** Nodes `a` at entry 5 and `b` at entry 7, which have settled in a closed, empty log. */
function group(options: object = { recoveryWaitMs: 0 }, listing?: { rival?: object }) {
  const reportAt = (index: number) => ({
    position: positionAt(index, 0n),
    settledIn: "closure",
    generation: 2,
    hasData: true,
    hasNeighbours: true,
    isLogEncrypted: true,
    haltReason: "",
  });
  const reports = { a: reportAt(5), b: reportAt(7) };
  const seen = {
    document: own.bytes(),
    closure: "closure" as string | null,
    isLost: true,
    hasEntries: false,
  };
  const members = ["a", "b"].map((nodeId) => ({ nodeId, alive: true }));
  const log = {
    first: 1,
    last: 0,
    members,
    self: { alive: true },
    refresh: async () => {},
    follow: () => [{ entry: Buffer.alloc(100) }],
  };
  const time = { ms: 0 };
  const node = {
    options,
    clock: { monotonicMs: () => time.ms },
    keeper: { document: own.document() },
    cluster: { root: own },
  };
  const adopt = vi.fn();
  const atNode = async ({ nodeId }: { nodeId: "a" | "b" }, call: unknown, others: Position[]) => {
    if (call === adoptCall) return adopt(nodeId, others);
    const { index, session } = reports[nodeId].position;
    return {
      ...reports[nodeId],
      contains: others.map((one) => one?.index <= index && one.session === session),
    };
  };
  const close = vi.fn(async () => seen.closure);
  const recovery = new Recovery({
    recovery: { inspect: async () => seen, close },
    directory: listing
      ? { inspect: async () => ({ document: null, foreignMembers: [], ...listing }) }
      : null,
    guard: { rivalIn: async () => listing?.rival ?? null },
    hasInheritedNumber: () => false,
    present: () => ({ node, log }),
    peers: { atNode },
  } as never);
  const step = (request: Partial<RecoveryRequest> = {}): Promise<string> =>
    recovery.step({ id: "1", nodes: 2, from: "", ...request }).then(
      ({ phase }) => phase,
      (error) => error.code ?? error,
    );
  return { ...reports, seen, log, time, adopt, close, step };
}

test("recovery: the newest node continues, above the generation of every node", async () => {
  const { a, adopt, step } = group();
  a.generation = 4;
  expect(await step()).toBe("starting");
  expect(adopt.mock.calls).toMatchObject([["b", { generation: 4, ignoresBackup: false }]]);
});

type Obstacle = [
  what: string,
  outcome: string,
  part: "a" | "b" | "log",
  change: object,
  request?: object,
];

test.for<Obstacle>([
  ["a node is missing", "positions", "a", {}, { nodes: 3 }],
  ["a node is empty", "positions", "a", { hasData: false }],
  ["a further node is still applying", "positions", "a", { settledIn: null }, { nodes: 1 }],
  ["the named node saw another closure", "positions", "b", { settledIn: "old" }, { from: "b" }],
  ["this node is cut off", "positions", "log", { self: { alive: false } }],
  ["the end of the log is unknown", "positions", "log", { last: 7, follow: () => [] }],
  ["the histories differ", "fork", "a", { position: positionAt(5, 1n) }],
  ["the newest node missed the encryption", "fork", "b", { isLogEncrypted: false }],
  ["etcd has a later entry", "later-entries", "log", { last: 8 }],
  ["the old etcd has a later entry", "later-entries", "log", {}, { oldHomeEnd: positionAt(8, 0n) }],
  [
    "the named node is empty",
    "RECOVERY_NO_DATA",
    "a",
    { position: positionAt(0, 0n) },
    { from: "a" },
  ],
])("recovery: no node continues if %s", async ([, outcome, part, change, request]) => {
  const parts = group();
  Object.assign(parts[part], change);
  expect(await parts.step(request)).toBe(outcome);
  expect(parts.adopt).not.toHaveBeenCalled();
});

const otherCopy = own.bytes({ historyId: "2".repeat(32) });

test.for<[what: string, outcome: string, change: object, from: string]>([
  ["is intact", "intact", { hasEntries: true, isLost: false }, ""],
  [
    "has another database",
    "RECOVERY_OTHER_DATABASE",
    { document: (await testDatabase(2)).bytes() },
    "a",
  ],
  ["has a running copy", "RECOVERY_OTHER_COPY", { document: otherCopy, closure: null }, "a"],
  ["has a closed copy, and no node is named", "RECOVERY_OTHER_COPY", { document: otherCopy }, ""],
  ["lacks the named node", "CLUSTER_NODE_UNKNOWN", {}, "c"],
])("recovery: the log is not closed if it %s", async ([, outcome, change, from]) => {
  const { seen, close, step } = group();
  Object.assign(seen, change);
  expect(await step({ from })).toBe(outcome);
  expect(close).not.toHaveBeenCalled();
});

test("recovery: after each closure, it waits until every read lease has ended", async () => {
  const { seen, time, step } = group({});
  seen.closure = "earlier";
  expect(await step()).toBe("closed");
  seen.closure = "closure";
  for (time.ms of [40_000, 72_999]) expect(await step()).toBe("closed");
  time.ms++;
  expect(await step()).toBe("starting");
});

const rivalAt = (generation: number, isAuthentic = true) => ({
  rival: { kind: "recovered", document: own.document({ generation }), isAuthentic },
});

test.for<[outcome: string, listing: object]>([
  ["starting", {}],
  ["RECOVERY_GROUP_REMOVED", { isRemoved: true }],
  ["RECOVERY_HOME_CHANGED", { hasOtherHome: true }],
  ["RECOVERY_GROUP_MOVED", { hasMoved: true }],
  ["RECOVERY_DIRECTORY_EMPTY", { isBlank: true }],
  ["RECOVERY_GROUP_EXISTS", rivalAt(3)],
  ["closed", { foreignMembers: [{ nodeId: "c", renewedMs: 0 }] }],
])("recovery: the directory is consulted, and can lead to %s", async ([outcome, listing]) => {
  expect(await group(undefined, listing).step()).toBe(outcome);
});

test.for([true, false])("recovery: only an authentic rival is outbid (%s)", async (isAuthentic) => {
  const { adopt, step } = group(undefined, rivalAt(9, isAuthentic));
  await step({ replacesGroup: true });
  const [[, { generation, replaced }]] = adopt.mock.calls;
  expect([generation, replaced]).toEqual(isAuthentic ? [9, { replacedPeerKey: 5001 }] : [2, {}]);
});

test("recovery: a node that advances during the choice is not chosen yet", async () => {
  const { b, log, step } = group();
  log.last = 7;
  log.follow = () => {
    b.position = positionAt(8, 0n);
    return [{ entry: Buffer.alloc(100) }];
  };
  expect(await step()).toBe("positions");
});
