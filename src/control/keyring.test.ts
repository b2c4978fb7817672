// Goal: one test per property of the keyring: rotation in two steps, rewrap, fence, retire,
// cutovers, skip, feature levels, and a log that starts unencrypted.

import { beforeEach, describe, expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { controlOpcodes } from "../formats/codec/control.ts";
import { encodeKeyChange, type KeyChange, wrappedKeysDigest } from "../formats/codec/key-change.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { classify } from "./admit.ts";
import { readSkip } from "./apply.ts";
import type { KeyringFileDocument } from "./document.ts";
import { applyCutover, isForgotten } from "./keyring.ts";
import { documentOf } from "./keyring-file.ts";
import { verifierOf } from "./macs.ts";
import { Draft } from "./outcome.ts";
import { planRotation } from "./planning.ts";
import { reconcile } from "./reconcile.ts";
import { takeChangedRecords, toRecords } from "./records.ts";
import { fromRecords } from "./restore.ts";
import type { KeyRow } from "./state.ts";
import {
  activate,
  add,
  admit,
  bootstrapBody,
  Cluster,
  cluster,
  clusterAfter,
  cutovers,
  entryOf,
  fence,
  key,
  macs,
  nodeA,
  nodeB,
  outcomeText,
  registrationEntry,
  registrationOf,
  retire,
  sessionOf,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { deps, TestKek } from "./testing/world.ts";

let world: Cluster;

beforeEach(() => {
  world = new Cluster();
  expect(outcomeText(world.bootstrap())).toBe("accepted");
});

describe("rotation", () => {
  test("add: unwraps the key and writes the keyring file; the key is not used yet", () => {
    const { effects } = world.change(add(4, "storage", 1));
    expect(effects).toMatchObject({ unwrap: [4], keyringFile: true, forget: [] });
    expect(world.state.active("storage")?.id).toBe(1);
    expect(world.state.keys.get(4)?.state).toBe("decrypt-only");
  });
  test("activate: the old key becomes decrypt-only, and the proposer is registered", () => {
    world.change(add(4, "storage", 1));
    const { effects } = world.change(activate(4, "storage", 1));
    expect(effects.keyringFile).toBe(true);
    expect(world.state.active("storage")?.id).toBe(4);
    expect(world.state.keys.get(1)?.state).toBe("decrypt-only");
    expect(world.row(4)).toEqual([1, 1]);
    expect(world.next(1)).toBe(3);
  });
  test("of the log key: the entry closes the proposer's session and opens the next", () => {
    world.register(2, nodeB, 1, 50);
    world.change(add(4, "log", 2));
    const { effects } = world.change(activate(4, "log", 2));
    expect(effects).toMatchObject({ opened: [sessionOf(10)], closed: [sessionOf(1)] });
    world.change({ kind: "enable-storage" }, 10, 4);
    world.change({ kind: "enable-log" }, 10, 4);
    const at = world.index + 1;
    expect(classify(world.state, { keyId: 4, session: sessionOf(10), seq: 3 }, at)).toBe("apply");
    expect(classify(world.state, { keyId: 2, session: sessionOf(50), seq: 1 }, at)).toBe("apply");
    expect(classify(world.state, { keyId: 4, session: sessionOf(50), seq: 1 }, at)).toBe(
      "wrong-key",
    );
  });
  test("an id is used once, whatever the purpose; the same content is a no-op", () => {
    world.change(add(4, "storage", 1));
    expect(outcomeText(world.change(add(4, "storage", 1)))).toBe("replayed");
    expect(
      outcomeText(
        world.change({ ...add(4, "storage", 1), wrappedKeys: wrappedKeysOf(5) } as KeyChange),
      ),
    ).toBe("refused CONTROL_KEY_ID_TAKEN");
    for (const purpose of ["storage", "log"] as const)
      expect(outcomeText(world.change(add(2, purpose, purpose === "log" ? 2 : 1)))).toBe(
        "refused CONTROL_KEY_ID_TAKEN",
      );
  });
  test("replaces only the key for which it was planned", () => {
    expect(outcomeText(world.change(add(4, "storage", 2)))).toBe("refused CONTROL_ACTIVE_CHANGED");
    world.change(add(4, "storage", 1));
    world.change(add(5, "storage", 1));
    expect(outcomeText(world.change(activate(4, "storage", 1)))).toBe("accepted");
    expect(outcomeText(world.change(activate(5, "storage", 1, 11)))).toBe(
      "refused CONTROL_ACTIVE_CHANGED",
    );
    expect(outcomeText(world.change(activate(4, "storage", 1)))).toBe("already-active");
    expect(outcomeText(world.change(activate(4, "storage", 1, 12)))).toBe(
      "refused CONTROL_ACTIVE_CHANGED",
    );
    expect(outcomeText(world.change(activate(1, "storage", 4, 13)))).toBe(
      "refused CONTROL_KEY_NOT_ACTIVE",
    );
  });
  test("activate is refused for unknown keys, other purposes and foreign registrations", () => {
    expect(outcomeText(world.change(activate(9, "log", 2)))).toBe("refused CONTROL_KEY_UNKNOWN");
    world.change(add(4, "storage", 1));
    expect(outcomeText(world.change(activate(4, "log", 2)))).toBe("refused CONTROL_KEY_PURPOSE");
    const foreign = {
      ...activate(4, "storage", 1),
      registrations: [registrationOf(1, nodeA, 2, 9)],
    };
    expect(outcomeText(world.change(foreign as KeyChange))).toBe(
      "refused CONTROL_REGISTRATION_FOREIGN",
    );
    expect(world.state.active("storage")?.id).toBe(1);
  });
  test("a refused registration leaves the old key active", () => {
    world.change(add(4, "log", 2));
    world.register(4, nodeA, 3, 60, null, 2);
    const act = world.change(activate(4, "log", 2, 61), 60);
    expect(outcomeText(act)).toBe("refused WRITER_ROLLED_BACK");
    expect(act.effects.refusedLoads.length).toBe(1);
    expect(world.state.active("log")?.id).toBe(2);
  });
  test("afterwards no incarnation can register under the old key", () => {
    world.change(add(4, "log", 2));
    world.change(activate(4, "log", 2));
    expect(outcomeText(world.register(2, nodeB, 1, 62, null, 4))).toBe(
      "refused CONTROL_KEY_NOT_ACTIVE",
    );
    expect(outcomeText(world.register(4, nodeB, 1, 62, null, 2))).toBe("accepted");
  });
  test("the index key is not rotated", () => {
    const change = { ...add(4, "storage", 3), purpose: "index" } as KeyChange;
    expect(outcomeText(world.change(change))).toBe("refused CONTROL_KEY_PURPOSE");
  });
});

describe("rewrap, fence, retire", () => {
  const rewrap = (id: number, from: number, to: number): KeyChange => ({
    kind: "rewrap",
    keyId: key(id),
    replaces: wrappedKeysDigest(wrappedKeysOf(from), deps.sha256),
    wrappedKeys: wrappedKeysOf(to),
  });
  test("rewrap compares content: repeated it is a no-op, over other wraps it is refused", () => {
    expect(world.change(rewrap(1, 1, 7)).effects).toMatchObject({ keyringFile: true, unwrap: [] });
    expect(outcomeText(world.change(rewrap(1, 1, 7)))).toBe("replayed");
    expect(outcomeText(world.change(rewrap(1, 1, 8)))).toBe("refused CONTROL_WRAPS_CHANGED");
    expect(outcomeText(world.change(rewrap(1, 7, 8)))).toBe("accepted");
    expect(outcomeText(world.change(rewrap(9, 7, 8)))).toBe("refused CONTROL_KEY_UNKNOWN");
  });
  test.each([
    ["removes", ["a"]],
    ["replaces", ["a", "d"]],
    ["adds", ["a", "b", "d"]],
  ])("a rewrap that %s a copy is refused if another one came first", (_, wanted) => {
    const copies = (ids: string[]) => ids.map((kekId) => ({ ...wrappedKeysOf(1)[0], kekId }));
    const change = (from: KeyRow["wrappedKeys"], to: string[]) => {
      const replaces = wrappedKeysDigest(from, deps.sha256);
      const wrappedKeys = copies(to);
      return outcomeText(world.change({ kind: "rewrap", keyId: key(1), replaces, wrappedKeys }));
    };
    expect(change(wrappedKeysOf(1), ["a", "b"])).toBe("accepted");
    expect(change(copies(["a", "b"]), ["a", "c"])).toBe("accepted");
    expect(change(copies(["a", "b"]), wanted)).toBe("refused CONTROL_WRAPS_CHANGED");
    expect(world.state.keys.get(1)?.wrappedKeys).toEqual(copies(["a", "c"]));
  });
  test("fence closes the sessions under the key; retire drops its rows and wrapped copies", () => {
    world.register(2, nodeB, 1, 70);
    world.change(add(4, "log", 2));
    world.change(activate(4, "log", 2));
    world.change({ kind: "enable-log" }, 10, 4);
    expect(outcomeText(world.change({ kind: "retire", keyId: key(2) }, 10, 4))).toBe(
      "refused CONTROL_KEY_NOT_FENCED",
    );
    const fenced = world.change({ kind: "fence", keyId: key(2) }, 10, 4);
    expect(fenced.effects.closed).toEqual([sessionOf(70)]);
    const header = { keyId: 2, session: sessionOf(70), seq: 1 };
    expect(classify(world.state, header, world.index + 1)).toBe("fenced-key");
    expect(outcomeText(world.change(rewrap(2, 1, 7), 10, 4))).toBe("accepted");
    const retired = world.change({ kind: "retire", keyId: key(2) }, 10, 4);
    expect(retired.effects).toMatchObject({ forget: [2], keyringFile: true });
    expect(world.row(2)).toBeNull();
    expect(world.state.keys.get(2)).toMatchObject({ state: "retired", wrappedKeys: [] });
    expect(
      [...world.state.incarnations.values()].some((incarnation) => incarnation.dek === 2),
    ).toBe(false);
    for (const kind of ["retire", "fence"] as const)
      expect(outcomeText(world.change({ kind, keyId: key(2) }, 10, 4))).toBe("replayed");
    expect(outcomeText(world.change(rewrap(2, 7, 8), 10, 4))).toBe("refused CONTROL_KEY_FENCED");
    expect(outcomeText(world.change(add(2, "log", 4), 10, 4))).toBe("refused CONTROL_KEY_ID_TAKEN");
    expect(outcomeText(world.register(2, nodeB, 2, 71, null, 4))).toBe(
      "refused CONTROL_KEY_FENCED",
    );
  });
  test("rotations never run out of keys, and use no id twice", async () => {
    const { state } = world;
    const burn = (id: number): void => {
      const keyId = key(id);
      const changes = [add(id, "storage", 1), { kind: "fence", keyId }, { kind: "retire", keyId }];
      for (const change of changes as KeyChange[])
        expect(outcomeText(world.change(change))).toBe("accepted");
    };
    burn(4);
    const withFour = documentOf(state, "node-a", () => 0) as KeyringFileDocument;
    for (let id = 3900; id <= 5000; id++) burn(id);
    expect(state.keys.size).toBe(1004);
    expect(outcomeText(world.change(add(4, "storage", 1)))).toBe("refused CONTROL_KEY_ID_TAKEN");
    const plan = await planRotation(state, "log", [new TestKek(1, "test")], systemRandom);
    expect(plan.keyId).toBe(10_001);
    const restored = fromRecords(toRecords(state), deps, cluster);
    expect(reconcile(withFour, restored, "migrate")).toEqual({ kind: "rewrite" });
  });
  test("the active key is never fenced", () => {
    for (const id of [1, 2, 3])
      expect(outcomeText(world.change({ kind: "fence", keyId: key(id) }))).toBe(
        "refused CONTROL_KEY_ACTIVE",
      );
  });
});

describe("cutovers", () => {
  test("every entry after the cutover is sealed, and the cutover cannot be undone", () => {
    world.change({ kind: "enable-storage" });
    world.change({ kind: "enable-log" });
    const at = world.index;
    expect([world.state.storageCutover, world.state.logCutover]).toEqual([at - 1, at]);
    expect([world.state.logSealedAt(at), world.state.logSealedAt(at + 1)]).toEqual([false, true]);
    expect(outcomeText(world.change({ kind: "enable-log" }))).toBe("already-active");
    expect(world.state.logCutover).toBe(at);
    const clear = { keyId: 0, session: sessionOf(1), seq: world.next(1) };
    expect(classify(world.state, clear, at + 2)).toBe("clear-after-cutover");
    expect(classify(world.state, { ...clear, keyId: 2 }, at + 2)).toBe("apply");
  });
  test("a sealed entry before the cutover is a no-op", () => {
    const header = { keyId: 2, session: sessionOf(1), seq: 1 };
    expect(classify(world.state, header, world.index + 1)).toBe("sealed-before-cutover");
  });
});

describe("admission", () => {
  test("admits only last + 1 of a current session, and does not count refused entries", () => {
    const at = (seq: number) => admit(world.state, { keyId: 0, session: sessionOf(1), seq }, 9);
    expect([at(2), at(0), at(1), at(1), at(3), at(2)]).toEqual([
      "gap",
      "gap",
      "apply",
      "gap",
      "gap",
      "apply",
    ]);
    expect(admit(world.state, { keyId: 0, session: 99n, seq: 1 }, 9)).toBe("stale-session");
  });
});

describe("skip and feature level", () => {
  const digests = { digest: Buffer.alloc(32, 1), next: Buffer.alloc(32, 2) };
  const skip: KeyChange = { kind: "skip", index: 3, ...digests, reason: "why" };
  test("a skip is read ahead of its turn if it is authentic, and changes nothing in it", () => {
    const entry = { ...world.entry(skip), index: 9 };
    expect(readSkip(world.state, entry, verifierOf(macs))).toEqual(skip);
    const forged = { ...entry, body: Buffer.from(entry.body) };
    forged.body[40]! ^= 1;
    expect(readSkip(world.state, forged, verifierOf(macs))).toBeNull();
    const other = { ...world.entry({ kind: "enable-log" }), index: 9 };
    expect(readSkip(world.state, other, verifierOf(macs))).toBeNull();
    expect(outcomeText(world.apply(entry))).toBe("accepted");
  });
  test("a level this build does not have halts; a lower one is refused", () => {
    const level = (n: number) => outcomeText(world.change({ kind: "feature-level", level: n }));
    expect(world.unchanged(() => level(thisBuild.levelMax + 1))).toBe(
      "halt CONTROL_FEATURE_UNKNOWN",
    );
    expect(level(1)).toBe("replayed");
    expect(level(0)).toBe("refused CONTROL_FEATURE_BACKWARDS");
  });
});

describe("an unencrypted log", () => {
  const begin = (): Cluster => {
    const clear = new Cluster();
    const registration = registrationOf(0, nodeA, 1, 1);
    const raw = Buffer.alloc(32, 5);
    const change: KeyChange = {
      kind: "clear-index-key",
      cluster,
      keyId: key(3),
      raw,
      registration,
    };
    const at = { session: sessionOf(1), seq: 0 };
    const entry = entryOf(controlOpcodes.keyChange, encodeKeyChange(change), at, null);
    const { outcome, effects } = clear.apply(entry);
    expect(outcome.kind).toBe("accepted");
    expect(effects).toMatchObject({ keyringFile: true, clearIndexKey: { keyId: 3, raw } });
    expect(outcomeText(clear.apply(entry))).toBe("alarm unauthenticated");
    return clear;
  };
  test("its first entry has the index key and opens the session; later ones are no-ops", () => {
    const clear = begin();
    expect(classify(clear.state, { keyId: 0, session: sessionOf(1), seq: 1 }, 2)).toBe("apply");
  });
  test("registrations count epochs under key 0; changes of the keyring are not accepted", () => {
    const clear = begin();
    expect(outcomeText(clear.register(0, nodeA, 2, 80, null, null))).toBe("accepted");
    expect(outcomeText(clear.register(0, nodeA, 2, 81, null, null))).toBe("refused WRITER_CLONED");
    expect(outcomeText(clear.register(1, nodeA, 2, 82, null, null))).toBe(
      "refused CONTROL_NOT_BOOTSTRAPPED",
    );
    const body = encodeKeyChange({ kind: "enable-log" });
    const at = { session: sessionOf(80), seq: 1 };
    expect(outcomeText(clear.apply(entryOf(controlOpcodes.keyChange, body, at, null)))).toBe(
      "alarm unauthenticated",
    );
  });
  test("the bootstrap wraps the same index key; the log cutover ends plaintext sessions", () => {
    const clear = begin();
    clear.register(0, nodeB, 1, 83, null, null);
    const registrations = [registrationOf(2, nodeA, 1, 84), registrationOf(1, nodeA, 1, 85)];
    const at = { session: sessionOf(84), seq: 0 };
    const wrong = bootstrapBody(registrations);
    wrong.writeUInt32BE(4, 17 + 24 + 72 + 72);
    expect(outcomeText(clear.apply(entryOf(controlOpcodes.bootstrap, wrong, at)))).toBe(
      "refused CONTROL_KEY_ID_TAKEN",
    );
    const body = bootstrapBody(registrations);
    expect(outcomeText(clear.apply(entryOf(controlOpcodes.bootstrap, body, at)))).toBe("accepted");
    expect(clear.state.clearIndexKey).toBeNull();
    expect(clear.state.bornEncrypted).toBe(false);
    const other = { keyId: 0, session: sessionOf(83), seq: 1 };
    expect(classify(clear.state, other, clear.index + 1)).toBe("apply");
    clear.change({ kind: "enable-storage" }, 84);
    const { effects } = clear.change({ kind: "enable-log" }, 84);
    expect(effects.closed).toEqual([sessionOf(83)]);
    expect(clear.state.writer(0, nodeB.node16)).toBeNull();
    expect(
      outcomeText(clear.apply(registrationEntry(registrationOf(0, nodeB, 2, 86), 86, clear))),
    ).toBe("refused CONTROL_KEY_UNKNOWN");
  });
});

const added = add(4, "storage", 1);
const activated = activate(4, "storage", 1);
const withWriters = (...registrations: ReturnType<typeof registrationOf>[]) => ({
  ...activated,
  registrations,
});
const peers = [add(5002, "peer", 5001), add(5003, "peer", 5001), activate(5003, "peer", 5001)];

test.each<[string, KeyChange[], KeyChange, string]>([
  [
    "add the same key for another purpose",
    [added],
    add(4, "log", 2),
    "refused CONTROL_KEY_ID_TAKEN",
  ],
  ["activate a fenced key", [added, fence(4)], withWriters(), "refused CONTROL_KEY_FENCED"],
  [
    "activate a retired key",
    [added, fence(4), retire(4)],
    withWriters(),
    "refused CONTROL_KEY_FENCED",
  ],
  [
    "activate again with a further writer",
    [added, activated],
    withWriters(registrationOf(4, nodeA, 1, 10), registrationOf(4, nodeB, 1, 11)),
    "refused CONTROL_ACTIVE_CHANGED",
  ],
  [
    "activate again with another key's writer",
    [added, activated],
    withWriters(registrationOf(1, nodeA, 1, 2)),
    "refused CONTROL_ACTIVE_CHANGED",
  ],
  [
    "activate an older peer key",
    peers,
    activate(5002, "peer", 5003),
    "refused CONTROL_KEY_NOT_ACTIVE",
  ],
  [
    "activate an older storage key",
    [added, add(5, "storage", 1), activate(5, "storage", 1)],
    activate(4, "storage", 5),
    "accepted",
  ],
  ["fence an unknown key", [], fence(9), "refused CONTROL_KEY_UNKNOWN"],
  ["fence twice", [added, fence(4)], fence(4), "replayed"],
  ["retire an unknown key", [], retire(9), "refused CONTROL_KEY_UNKNOWN"],
  ["retire the active key", [], retire(1), "refused CONTROL_KEY_NOT_FENCED"],
  ["encrypt the log before the store", [], { kind: "enable-log" }, "refused CONTROL_CUTOVER_ORDER"],
])("preconditions: %s", (_, before, change, outcome) => {
  expect(outcomeText(clusterAfter(...before).change(change))).toBe(outcome);
});

test("a writer may register ahead of the activation, but not after a fence", () => {
  world = clusterAfter(added, add(5, "storage", 1), fence(5));
  world.register(4, nodeA, 1, 10, 1);
  expect(outcomeText(world.change(activated))).toBe("accepted");
  expect(outcomeText(world.register(5, nodeA, 1, 11, 1))).toBe("refused CONTROL_KEY_FENCED");
});

test("cutovers and feature levels reach the keyring file; index 0 is no cutover", () => {
  expect(applyCutover(world.state, 0, "enable-storage", new Draft()).kind).toBe("refused");
  const changes: KeyChange[] = [...cutovers, { kind: "feature-level", level: 2 }];
  for (const [at, cutover] of ["storage", "log", null].entries()) {
    expect(world.change(changes[at]).effects).toMatchObject({ keyringFile: true, cutover });
    expect(world.state.keyringIndex).toBe(world.index);
  }
  expect(world.state.featureLevel).toBe(2);
});

describe("limits", () => {
  function fill(first: number, count: number, row: Partial<KeyRow>): void {
    const { keys } = world.state;
    for (let id = first; id < first + count; id++)
      keys.set(id, { ...keys.get(1)!, ...row, id: key(id) });
  }

  test("the keyring holds 4096 keys", () => {
    fill(10, 4091, { state: "fenced" });
    expect(outcomeText(world.change(added))).toBe("accepted");
    expect(outcomeText(world.change(add(5, "log", 2)))).toBe("refused CONTROL_KEYRING_FULL");
  });

  test("the oldest of 1000 retired keys is forgotten, but its id is never used again", () => {
    const { state } = world;
    fill(5002, 5, { state: "retired", purpose: "peer" });
    fill(10_001, 998, { state: "retired" });
    expect(isForgotten(state, 9)).toBe(false);
    fill(11_000, 2, { state: "retired" });
    world.change(add(12_000, "log", 2));
    expect(takeChangedRecords(state).filter(({ deleted }) => deleted)).toHaveLength(1);
    expect([10_001, 10_002, 10_999, 11_002].filter((id) => isForgotten(state, id))).toEqual([
      10_001, 10_999,
    ]);
    expect(outcomeText(world.change(add(10_001, "log", 2)))).toBe("refused CONTROL_KEY_ID_TAKEN");
    expect(outcomeText(world.change(add(5010, "peer", 5001)))).toBe("accepted");
  });
});
