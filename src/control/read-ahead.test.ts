// Goal: a node leaves out a log entry only because of an authentic skip or registration, and the
// history records it.
import { expect, test } from "vitest";
import { controlOpcodes, encodeRegistration } from "../formats/codec/control.ts";
import { encodeKeyChange } from "../formats/codec/key-change.ts";
import { readCutFrom, readSkip } from "./apply.ts";
import { verifierOf } from "./macs.ts";
import {
  bytesOf,
  clearCluster,
  clusterAfter,
  type Entry,
  entryOf,
  macs,
  nodeB,
  outcomeText,
  registrationOf,
  sessionOf,
} from "./testing/cluster.ts";

const verify = verifierOf(macs);
const stamp = { request: Buffer.alloc(16, 1), timeMs: 5 };

function dropping(cutFrom: number, macKey: number | null = 2, epoch = 1): Entry {
  const body = encodeRegistration(registrationOf(2, nodeB, epoch, 20 + epoch), stamp, cutFrom);
  return entryOf(
    controlOpcodes.registration,
    body,
    { session: sessionOf(20 + epoch), seq: 0 },
    macKey,
  );
}

test("drop: it counts only with a valid MAC, once the database has keys", () => {
  const read = (bytes: Buffer, { state } = clusterAfter()) => readCutFrom(state, 9, bytes, verify);
  const bytes = bytesOf(dropping(8));
  expect(read(bytes)).toBe(8);
  for (const zeroed of [32, 36])
    expect(read(Buffer.from(bytes).fill(0, bytes.length - zeroed))).toBe(0);
  expect(read(bytesOf(dropping(8, 1)))).toBe(0);
  expect(read(Buffer.alloc(3))).toBe(0);
  expect(read(bytesOf(dropping(8, null)), clearCluster())).toBe(8);
});

test.each([
  [8, "entry 8"],
  [7, "entries 7 and 8"],
])("drop: the history records one from entry %i", (cutFrom, detail) => {
  const world = clusterAfter();
  const { history } = world.state;
  world.index = 8;
  world.apply(dropping(cutFrom));
  expect(history.events.get(9)).toMatchObject({ kind: "drop", detail, proposer: nodeB.fullNodeId });
  expect([0, 6, 7, 8, 9].filter((index) => history.mayBeDropped(index))).toEqual([7, 8]);
});

test("registration: a requested one is recorded, and runs once", () => {
  const world = clusterAfter();
  world.apply(dropping(0));
  expect(world.state.history.find(stamp.request)).toMatchObject({
    index: 2,
    kind: "register",
    keyId: 2,
    purpose: "log",
    detail: "epoch 1",
  });
  expect(outcomeText(world.apply(dropping(0, 2, 2)))).toBe("repeated");
});

test("skip: it counts only as a plaintext key change that is signed and complete", () => {
  const { state } = clusterAfter();
  const digest = Buffer.alloc(32);
  const body = encodeKeyChange({ kind: "skip", index: 3, digest, next: digest, reason: "why" });
  const at = { session: sessionOf(1), seq: 1 };
  const valid = entryOf(controlOpcodes.keyChange, body, at);
  const read = (entry: Entry) => readSkip(state, { ...entry, index: 9 }, verify);
  expect(read(valid)?.index).toBe(3);
  expect(read({ ...valid, header: { ...valid.header, keyId: 2 } })).toBeNull();
  expect(read({ ...valid, body: Buffer.alloc(3) })).toBeNull();
  expect(read(entryOf(controlOpcodes.registration, body, at))).toBeNull();
  expect(read(entryOf(controlOpcodes.keyChange, body.subarray(0, -1), at))).toBeNull();
});
