// Goal: in a shared log, no entry passes without being authenticated or bound to the keyring.
// Method: real entries of an encrypted log, and the entries that an attacker without keys can
// write.
import { expect, test } from "vitest";
import { controlOpcodes } from "../formats/codec/control.ts";
import { type EntryHeader, entryHeaderBytes, opcode } from "../formats/codec/log-entry.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { advancePassed, classify, requireHonestEntry } from "./admit.ts";
import { ControlState } from "./state.ts";
import {
  activate,
  add,
  bootstrapEntry,
  bytesOf,
  clearCluster,
  clusterAfter,
  type Entry,
  fence,
  fileOf,
  retire,
  sessionOf,
  unsignedEntry,
} from "./testing/cluster.ts";
import { deps, TestKek, TestNode, testRandom } from "./testing/world.ts";

const setup = { disk: new MemoryDisk(), random: testRandom(1), keks: [new TestKek(7)] };
const { state, keeper } = await TestNode.start(setup);
const [session] = state.current.values();

function entryOf(header: Partial<EntryHeader>, code = 0) {
  const bytes = Buffer.alloc(entryHeaderBytes + 1, code);
  const next = { keyId: session.dek, session: session.session, seq: session.lastSeq + 1 };
  return { ...next, previous: state.logDigest, ...header, bytes, isControl: code !== 0 };
}

test("shared log: an entry that would have no effect halts", () => {
  const check = (...entry: Parameters<typeof entryOf>) => {
    return () => requireHonestEntry(state, entryOf(...entry), 9, keeper.document);
  };
  expect(check({})).not.toThrow();
  for (const header of [{ seq: 77 }, { keyId: 1 }, { keyId: 99 }, { keyId: 0 }])
    expect(check(header)).toThrow(/LOG_ENTRY_FORGED/);
  expect(check({ keyId: 0 }, controlOpcodes.bootstrap)).toThrow(/a second bootstrap/);
});

test("shared log: a node with keys applies no unencrypted beginning", () => {
  const empty = new ControlState(deps, keeper.document.cluster);
  for (const code of [opcode.keyring, opcode.bootstrap]) {
    const entry = entryOf({ keyId: 0, previous: empty.logDigest }, code);
    expect(() => requireHonestEntry(empty, entry, 1, keeper.document)).toThrow(/LOG_ENTRY_FORGED/);
  }
});

test("shared log: it must lead to the entry from which the node has its keys", () => {
  const ahead = { ...keeper.document, appliedIndex: 9, logDigest: state.logDigest };
  expect(() => requireHonestEntry(state, entryOf({}), 9, ahead)).not.toThrow();
  const other = { ...ahead, logDigest: Buffer.alloc(32, 1) };
  expect(() => requireHonestEntry(state, entryOf({}), 9, other)).toThrow(/LOG_HISTORY_BROKEN/);
});

test("shared log: an entry must follow the node's history, in a known session", () => {
  const check = (...entry: Parameters<typeof entryOf>) =>
    requireHonestEntry(state, entryOf(...entry), 9, keeper.document);
  expect(() => check({ previous: Buffer.alloc(32, 1) })).toThrow("LOG_HISTORY_BROKEN");
  expect(() => check({ session: 7n })).toThrow("LOG_HISTORY_BROKEN");
  expect(() => check({ keyId: 0 }, opcode.keyring)).not.toThrow();
});

test("shared log: a control entry must match the histories of the state and the keyring", () => {
  const { logDigest } = state;
  const other = Buffer.alloc(32, 1);
  const check = (previous: Uint8Array, ofKeyring: Uint8Array, index: number) => () => {
    const document = { ...keeper.document, appliedIndex: 9, logDigest: ofKeyring };
    requireHonestEntry(state, entryOf({ keyId: 0, previous }, opcode.keyring), index, document);
  };
  expect(check(logDigest, logDigest, 9)).not.toThrow();
  expect(check(logDigest, other, 9)).toThrow("does not match the keyring");
  expect(check(other, logDigest, 8)).toThrow("LOG_HISTORY_BROKEN");
});

test("shared log: an unencrypted database accepts only its own bootstrap", () => {
  const clear = clearCluster();
  const check =
    (entry: Entry, file = fileOf(clear)) =>
    () =>
      requireHonestEntry(
        clear.state,
        { ...entry.header, bytes: bytesOf(entry), isControl: true },
        2,
        file,
      );
  expect(check(unsignedEntry())).not.toThrow();
  expect(check(bootstrapEntry())).not.toThrow();
  expect(check(bootstrapEntry(), fileOf(clear, { cluster: Buffer.alloc(16) }))).toThrow("FORGED");
});

test("admission: a retired key counts as fenced", () => {
  const world = clusterAfter(add(4, "log", 2), fence(4), retire(4));
  expect(classify(world.state, { keyId: 4, session: sessionOf(1), seq: 4 }, 9)).toBe("fenced-key");
});

test("admission: a skipped entry counts only if it is the next of an open session", () => {
  const world = clusterAfter(add(4, "log", 2), activate(4, "log", 2));
  const pass = (saltByte: number, seq: number): number => {
    advancePassed(world.state, { keyId: 4, session: sessionOf(saltByte), seq });
    return world.next(saltByte);
  };
  expect([pass(10, 2), pass(10, 1), pass(1, 3), pass(99, 1)]).toEqual([1, 2, 3, 1]);
});
