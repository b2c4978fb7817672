// Goal: a member takes only a current document of its own database from etcd.
// Method: authentic documents that differ from the expected one in a single respect.
import { expect, test } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { testDatabase } from "../cluster/testing/documents.ts";
import { TestKek } from "../control/testing/world.ts";
import { systemClock } from "../platform/process/clock.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import type { NodeContext } from "../replica/node-context.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";
import { checkGroup } from "./check-group.ts";
import { SharedDocument } from "./group-document.ts";
import { smallOptions } from "./testing/harness.ts";

const own = await testDatabase();

function read(bytes: Buffer, fields = {}, peerKeyMin = 0) {
  const node = {
    ...own,
    cluster: { root: { place: own.place, keyring: async () => bytes } },
    keeper: { document: own.document(fields) },
    kekSet: own,
    options: { encryption: "on", peerKeyMin },
    clock: systemClock,
    scheduler: systemScheduler,
    stopping: () => false,
  };
  return new SharedDocument(node as unknown as NodeContext).read();
}

test("member: the cluster id, the history and each floor are checked", async () => {
  expect(await read(own.bytes(own.rotated), own.rotated, 5002)).not.toBeNull();
  expect(await read((await testDatabase(2)).bytes())).toBeNull();
  expect(await read(own.bytes({ historyId: "2".repeat(32) }))).toBeNull();
  expect(await read(own.bytes(), own.rotated)).toBeNull();
  expect(await read(own.bytes(), {}, 5002)).toBeNull();
});

function checkAtStart(bytes: Buffer, isEnrolled: boolean, fields = {}) {
  const root = {
    place: own.place,
    keyring: async () => bytes,
    nodes: async () => (isEnrolled ? [{ nodeId: "a" }] : []),
    recovery: { inspect: async () => ({ closure: null, hasEntries: true }) },
  } as unknown as ClusterRoot;
  return checkGroup(smallOptions, own.document(fields), { ...own, root });
}

test("start: a document under a replaced peer key is ignored", async () => {
  expect(await checkAtStart(own.bytes(), true)).not.toBeNull();
  expect(await checkAtStart(own.bytes(), true, own.rotated)).toBeNull();
});

test.for([
  [1, "RECOVERY_OTHER_COPY"],
  [2, "RECOVERY_OTHER_DATABASE"],
] as const)(
  "start: an unverifiable document stops only a node that is not enrolled (%i, %s)",
  async ([seed, code]) => {
    const bytes = (await testDatabase(seed, [new TestKek(8)])).bytes({ historyId: "2".repeat(32) });
    expect(await checkAtStart(bytes, true)).toBeNull();
    await expect(checkAtStart(bytes, false)).rejects.toThrow(code);
  },
);

interface Evidence {
  /** The number with which the node starts. Its data is that of group 1. */
  readonly number: number;
  /** Group 1's document in the directory. */
  readonly listed?: Buffer | Error;
  /** The group in the state directory. */
  readonly recorded?: number;
}

const copyOfOwn = own.bytes({ historyId: "2".repeat(32) });
const forged = Buffer.from(String(own.bytes()).replace('"generation": 2', '"generation": 3'));
const refused = "DATA_DIR_OF_OTHER_GROUP";

test.for<[what: string, outcome: string, Evidence]>([
  ["its own document", refused, { number: 2, listed: own.bytes() }],
  ["its own document, as group 0", refused, { number: 0, listed: own.bytes() }],
  ["the original of a restore", refused, { number: 2, listed: copyOfOwn }],
  ["its state directory", refused, { number: 2, recorded: 1 }],
  ["the right number", "starts", { number: 1, listed: own.bytes(), recorded: 1 }],
  ["the cluster that it has left", "starts", { number: 0, listed: copyOfOwn }],
  ["another database", "starts", { number: 2, listed: (await testDatabase(2)).bytes() }],
  ["a forged document", "starts", { number: 2, listed: forged }],
  ["no directory", "starts", { number: 2, listed: new StrongroomError("DIRECTORY_UNREACHABLE") }],
])("group number: with %s, the outcome is %s", async ([, outcome, evidence]) => {
  const { number, listed = null, recorded } = evidence;
  const root = {
    place: { ...own.place, group: number },
    keyring: async () => null,
    recovery: { inspect: async () => ({ isLost: true }) },
  };
  const keyring = async () => (listed instanceof Error ? Promise.reject(listed) : listed);
  const groups = { own: number, keyring, directory: { groupNumbers: async () => [1] } };
  const deps = {
    ...own,
    root,
    waiting: { clock: systemClock, scheduler: systemScheduler, stopping: () => false },
    joining: { cluster: { groups } },
    known: { groupOf: () => recorded },
    isStarting: () => true,
  };
  const checking = checkGroup(smallOptions, own.document(), deps as never);
  expect(
    await checking.then(
      () => "starts",
      (error) => error.code ?? error,
    ),
  ).toBe(outcome);
});
