// Goal: a member takes only a current document of its own database from etcd.
// Method: authentic documents that differ from the expected one in a single respect.
import { expect, test } from "vitest";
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
