// Goal: a node neither follows nor copies a history that lacks its own writes.
// Method: a log that the node could follow, with one difference at a time.
import { expect, test, vi } from "vitest";
import { positionAt } from "../../control/positions.ts";
import { logDigestOf } from "../../formats/codec/log-entry.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { testDatabase } from "../testing/documents.ts";
import { Waiting } from "./waiting.ts";

const own = await testDatabase();
const { sha256 } = own.primitives;
const applied = Buffer.alloc(100, 1);
const usual = {
  first: 1,
  last: 9,
  entry: applied,
  document: own.bytes(),
  durableIndex: 5,
  keyringIndex: 1,
  peerKey: 5001,
  /** What the only other node reports. */
  sender: {},
};

/** What a node at entry 5 decides after one look at the log. */
async function decision(changes: Partial<typeof usual>): Promise<string> {
  const { first, last, entry, document, durableIndex, keyringIndex, peerKey, sender } = {
    ...usual,
    ...changes,
  };
  const members = [{ nodeId: "b", incarnation: "2", alive: true }];
  const log = {
    first,
    last,
    isLost: false,
    members,
    self: {},
    follow: () => [{ entry }],
    refresh() {},
    wait() {},
  };
  const recovery = {
    inspect: async () => ({ document, isLost: false, closure: null }),
    reportLoss: vi.fn(),
  };
  const report = { follows: true, position: positionAt(9, 0n), contains: [true], ...sender };
  const node = {
    cluster: { root: { place: own.place, recovery } },
    keeper: { document: own.document({ appliedIndex: keyringIndex }) },
    trust: { keysOf: () => ({ active: peerKey }) },
    peers: { atNode: async () => report },
    scheduler: systemScheduler,
    stopping: () => false,
  };
  const replica = {
    node,
    log,
    cluster: log,
    position: positionAt(5, 0n),
    machine: { appliedIndex: 5 },
    store: { durable: { appliedIndex: durableIndex } },
    control: { logDigest: logDigestOf(applied, sha256), deps: { sha256 } },
    state: { waitReason: null },
    role: { wait: (reason: Error) => expect.fail(reason.message) },
  };
  const waiting = new Waiting(
    replica as never,
    { read: async () => null } as never,
    async () => {},
    { corruption: null, choose: async (_: unknown, members: unknown) => ({ members }) } as never,
  );
  const found = await waiting.entrance(0, () => {}).catch(String);
  if (recovery.reportLoss.mock.calls.length > 0) return "stops the log";
  return typeof found === "string" ? found : "copies";
}

const recovered = own.bytes({ generation: 3 });

test.for<[what: string, changes: Partial<typeof usual>, outcome: RegExp]>([
  ["continues its history", {}, /^follow$/],
  ["has another entry", { entry: Buffer.alloc(100, 2) }, /a different entry/],
  ["lacks its entries", { last: 4 }, /^stops the log$/],
  ["lacks its key changes", { keyringIndex: 10 }, /^stops the log$/],
  ["lacks entries that it has not flushed", { last: 4, durableIndex: 3 }, /^reopen$/],
  ["was recovered without it", { last: 4, document: recovered }, /chosen another node/],
  ["was recovered and lost again", { last: 0, document: recovered }, /LOG_LOST/],
  ["has an older peer key", { document: recovered, peerKey: 5002 }, /missed the last peer key/],
  [
    "has another database",
    { last: 4, document: (await testDatabase(2)).bytes() },
    /another database/,
  ],
  [
    "has another copy",
    { first: 8, document: own.bytes({ historyId: "2".repeat(32) }) },
    /another copy/,
  ],
  ["was truncated", { first: 8 }, /^copies$/],
  ["has only a forked sender", { first: 8, sender: { contains: [false] } }, /no other node has it/],
  ["has only a faulty sender", { first: 8, sender: { follows: false } }, /NODE_NO_SENDER/],
  [
    "has only a stale sender",
    { first: 8, sender: { position: positionAt(6, 0n) } },
    /NODE_NO_SENDER/,
  ],
])("waiting: a node acts correctly on a log that %s", async ([, changes, outcome]) => {
  expect(await decision(changes)).toMatch(outcome);
});
