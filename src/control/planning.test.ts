// Goal: plans never reuse an epoch, a salt or an id, and report when a key is running out of
// epochs. A failed plan leaves no raw key behind.

import { describe, expect, test } from "vitest";
import type { KeyId } from "../base/brand.ts";
import { Keystore } from "../crypto/keystore.ts";
import { epochMax } from "../formats/codec/registration.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { randomOf } from "../platform/testing/random.ts";
import { moveToKeystore, unwrapAll, unwrapDek, wrapBinding, wrapDek, wrappedDeks } from "./deks.ts";
import { planStart } from "./guards.ts";
import { documentOf } from "./keyring-file.ts";
import {
  epochRotateAt,
  identityOf,
  pendingRotation,
  planActivation,
  planClearStart,
  planFirstKeys,
  planIncarnation,
  planMigration,
  planRotation,
} from "./planning.ts";
import { nextStep } from "./start.ts";
import { ControlState } from "./state.ts";
import {
  activate,
  add,
  Cluster,
  clearCluster,
  cluster,
  clusterAfter,
  fence,
  fileOf,
  key,
  nodeA,
  registrationOf,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { deps, TestKek, testRandom } from "./testing/world.ts";

const kek = new TestKek(3);

function bootstrapped(epoch: number) {
  const world = new Cluster();
  world.bootstrap();
  const document = documentOf(world.state, "node-a", () => epoch)!;
  return { world, document };
}

describe("incarnation", () => {
  test("the next epoch is above those of keyring file and registry, and the salt is new", () => {
    const { world, document } = bootstrapped(7);
    world.register(2, nodeA, 9, 90);
    const random = testRandom(1);
    const incarnation = planIncarnation(world.state, document, random);
    expect([...incarnation.epochs]).toEqual([
      [2, 10],
      [1, 8],
    ]);
    expect(incarnation.node).toEqual(identityOf("node-a"));
    expect(random.drawn.map((bytes) => bytes.length)).toEqual([32, 32]);
    expect(planIncarnation(world.state, document, random).session).not.toBe(incarnation.session);
    expect(incarnation.rotateSoon).toEqual([]);
    expect(nextStep(world.state, incarnation, "on")).toBe("register-log");
  });
  test("near the last epoch it requests a rotation; after the last one it is refused", () => {
    const soon = bootstrapped(epochRotateAt - 1);
    const incarnation = planIncarnation(soon.world.state, soon.document, testRandom());
    expect(incarnation.rotateSoon).toEqual(["log", "storage"]);
    const last = bootstrapped(epochMax - 1);
    expect(planIncarnation(last.world.state, last.document, testRandom()).log.epoch).toBe(epochMax);
    const none = bootstrapped(epochMax);
    expect(() => planIncarnation(none.world.state, none.document, testRandom())).toThrow(
      /EPOCH_EXHAUSTED/,
    );
  });
  test("a slot that belongs to another node is detected before anything is proposed", () => {
    const { world, document } = bootstrapped(0);
    let n = 0;
    while (identityOf(`x${n}`).node16 !== nodeA.node16) n++;
    const twin = { ...document, nodeId: `x${n}` };
    expect(() => planIncarnation(world.state, twin, testRandom())).toThrow(/NODE_ID_COLLISION/);
  });
});

describe("rotation", () => {
  test("the new id is above every id ever used, including retired ones", async () => {
    const { world } = bootstrapped(1);
    const change = { keyId: key(9), purpose: "storage", previous: key(1) } as const;
    world.change({ kind: "add", ...change, wrappedKeys: wrappedKeysOf(9) });
    world.change({ kind: "fence", keyId: key(9) });
    world.change({ kind: "retire", keyId: key(9) });
    const plan = await planRotation(world.state, "log", [kek], testRandom());
    expect([plan.keyId, plan.previous, plan.add.purpose]).toEqual([10, 2, "log"]);
    const raw = await unwrapDek({ ...plan.add, purpose: "log" }, cluster, [kek]);
    expect(raw).toEqual(plan.dek.raw);
  });
  test("an interrupted rotation continues with the key that it added", () => {
    const { world } = bootstrapped(1);
    expect(pendingRotation(world.state, "log")).toBeNull();
    world.change(add(4, "log", 2));
    expect(pendingRotation(world.state, "log")).toBe(4);
    expect(pendingRotation(world.state, "storage")).toBeNull();
    expect(pendingRotation(world.state, "log", [wrappedKeysOf(4)[0]!.kekId])).toBe(4);
    // A key that lacks the wrapped copy of a needed KEK is not used.
    expect(pendingRotation(world.state, "log", ["test:other"])).toBeNull();
    const plan = planActivation(world.state, documentOf(world.state, "node-a", () => 0)!, key(4), {
      ...randomOf((length) => Buffer.alloc(length, 7)),
    });
    expect(world.change(plan.activate).outcome.kind).toBe("accepted");
    expect(pendingRotation(world.state, "log")).toBeNull();
    expect(world.state.sessions.get(plan.session ?? 0n)?.open).toBe(true);
  });
  test("a KEK that does not open its own wrap stops the rotation before a proposal", async () => {
    const { world } = bootstrapped(1);
    const liar = new TestKek(4);
    liar.unwrap = () => Promise.resolve(Buffer.alloc(32));
    await expect(planRotation(world.state, "log", [kek, liar], testRandom())).rejects.toThrow(
      /KEY_WRAP_DAMAGED/,
    );
    await expect(planRotation(new ControlState(deps), "log", [kek], testRandom())).rejects.toThrow(
      /CONTROL_NOT_BOOTSTRAPPED/,
    );
  });
});

describe("first keys", () => {
  test("keys with distinct ids and bytes, wrapped by every KEK, without epochs", async () => {
    const keks = [kek, new TestKek(5)];
    const first = await planFirstKeys({ random: testRandom(), keks, nodeId: "n" });
    expect(first.deks.map((dek) => [dek.keyId, dek.purpose])).toEqual([
      [1, "storage"],
      [2, "log"],
      [3, "index"],
      [5001, "peer"],
    ]);
    expect(new Set(first.deks.map((dek) => dek.raw.toString("hex"))).size).toBe(4);
    expect([...first.document.keys.values()].every((one) => one.localEpoch === 0)).toBe(true);
    for (const one of keks) {
      const opened = await unwrapAll(wrappedDeks(first.document.keys), first.document.cluster, [
        one,
      ]);
      expect(opened).toEqual(first.deks);
    }
  });
  test("without a KEK, or with an unreachable one, no keys are made", async () => {
    const plan = (keks: TestKek[]) => planFirstKeys({ random: testRandom(), keks, nodeId: "n" });
    await expect(plan([])).rejects.toThrow(/KEK_NOT_CONFIGURED/);
    const down = new TestKek(6);
    down.down = true;
    await expect(plan([down])).rejects.toThrow(/KEK_UNAVAILABLE/);
  });
  test("a migration keeps the index key", async () => {
    const clear = planClearStart(testRandom(), "n");
    const plan = await planMigration(new ControlState(deps), clear, [kek], testRandom(2));
    const index = plan.deks.find((dek) => dek.purpose === "index");
    expect(index?.raw).toEqual(clear.clear?.raw);
    expect(plan.document.cluster).toEqual(clear.cluster);
    expect(plan.document.keys.get(3)?.purpose).toBe("index");
  });
});

describe("wrappedKeys", () => {
  test("a wrapped key opens only for its cluster, purpose and id", async () => {
    const dek = { keyId: key(4), purpose: "storage", raw: Buffer.alloc(32, 8) } as const;
    const wrappedKeys = await wrapDek(dek, cluster, [kek]);
    const good = { keyId: dek.keyId, purpose: dek.purpose, wrappedKeys };
    expect(await unwrapDek(good, cluster, [kek])).toEqual(dek.raw);
    const moved: [typeof good, Buffer][] = [
      [{ ...good, keyId: 5 as KeyId as typeof dek.keyId }, cluster],
      [{ ...good, purpose: "log" as "storage" }, cluster],
      [good, Buffer.alloc(16, 9)],
    ];
    for (const [one, of] of moved)
      await expect(unwrapDek(one, of, [kek])).rejects.toThrow(/KEY_WRAP_DAMAGED/);
    expect(wrapBinding(cluster, "index", 7).toString("hex")).toBe(`${"c1".repeat(16)}0300000007`);
  });
  test("all keys open or none: after a failure the opened ones are zeroed", async () => {
    const dek = { keyId: key(4), purpose: "storage", raw: Buffer.alloc(32, 8) } as const;
    const wrappedKeys = await wrapDek(dek, cluster, [kek]);
    const opened: Buffer[] = [];
    const spy = new TestKek(3);
    const unwrap = spy.unwrap.bind(spy);
    spy.unwrap = async (...args) => {
      const raw = await unwrap(...args);
      opened.push(raw);
      return raw;
    };
    const good = { keyId: dek.keyId, purpose: dek.purpose, wrappedKeys };
    await expect(unwrapAll([good, { ...good, keyId: key(5) }], cluster, [spy])).rejects.toThrow();
    expect(opened).toEqual([Buffer.alloc(32)]);
  });
  test("the caller's keys are zeroed after the keystore took or refused them", () => {
    const keystore = new Keystore(nodePrimitives);
    const dek = () => ({ keyId: key(4), purpose: "log" as const, raw: Buffer.alloc(32, 8) });
    const one = dek();
    const two = { ...dek(), raw: Buffer.alloc(32, 9) };
    moveToKeystore([one], keystore);
    expect(() => moveToKeystore([two], keystore)).toThrow(/CRYPTO_KEY_CONFLICT/);
    expect([one.raw, two.raw]).toEqual([Buffer.alloc(32), Buffer.alloc(32)]);
    expect(keystore.has(4)).toBe(true);
  });
});

test("a directory with unknown names is refused and not changed", () => {
  const found = {
    locked: true,
    foreignNames: ["photos"],
    dataPresent: false,
    keyringFile: null,
    encryption: "on" as const,
    keks: 1,
  };
  expect(() => planStart(found)).toThrow(/DATA_DIR_FOREIGN/);
  expect(planStart({ ...found, foreignNames: [] })).toEqual({ kind: "first" });
  expect(planStart({ ...found, dataPresent: true })).toEqual({ kind: "rebuild" });
});

test("incarnation: no rotation is requested while more than 1024 epochs remain", () => {
  const { world, document } = bootstrapped(epochMax - 1025);
  expect(planIncarnation(world.state, document, testRandom()).rotateSoon).toEqual([]);
});

test("incarnation: an unencrypted log counts its epochs in the keyring file too", () => {
  const { state } = clearCluster();
  const plan = planIncarnation(state, documentOf(state, "node-a", () => 7)!, testRandom());
  expect([...plan.epochs]).toEqual([[0, 8]]);
});

test("incarnation: it counts as registered only with its exact node, epoch and salt", () => {
  const world = clusterAfter();
  const plan = planIncarnation(world.state, fileOf(world), testRandom());
  const own = { log: registrationOf(2, nodeA, 1, 1), storage: registrationOf(1, nodeA, 1, 2) };
  expect(nextStep(world.state, { ...plan, ...own }, "on")).toBe("serve");
  for (const which of ["log", "storage"] as const)
    for (const change of [{ fullNodeId: 7n }, { epoch: 2 }, { salt: plan.log.salt }, { dek: 9 }]) {
      const other = { ...plan, ...own, [which]: { ...own[which], ...change } };
      expect(nextStep(world.state, other, "on")).toBe(`register-${which}`);
    }
});

test("rotation: peer keys have their own ids, and an overtaken one is not resumed", async () => {
  const world = clusterAfter(add(5002, "peer", 5001), add(5003, "peer", 5001));
  expect(pendingRotation(world.state, "peer")).toBe(5002);
  world.change(activate(5003, "peer", 5001));
  expect(pendingRotation(world.state, "peer")).toBeNull();
  expect((await planRotation(world.state, "peer", [kek], testRandom())).keyId).toBe(5004);
  await expect(planRotation(clearCluster().state, "peer", [kek], testRandom())).rejects.toThrow(
    "CONTROL_NOT_BOOTSTRAPPED",
  );
});

test("rotation: an overtaken storage key is resumed with a new epoch, until it is fenced", () => {
  const wrappedKeys = [...wrappedKeysOf(4), { kekId: "spare", bytes: Buffer.of(1) }];
  const first = { ...add(4, "storage", 1), wrappedKeys };
  const world = clusterAfter(first, add(5, "storage", 1), activate(5, "storage", 1));
  expect(pendingRotation(world.state, "storage", ["spare"])).toBe(4);
  expect([...planActivation(world.state, fileOf(world), key(4), testRandom()).epochs]).toEqual([
    [4, 2],
  ]);
  world.change(fence(4));
  expect(pendingRotation(world.state, "storage")).toBeNull();
});

test("migration: it wraps all four keys, unless the state or the file has keys", async () => {
  const clear = clearCluster();
  const keyed = clusterAfter();
  const plan = (state: Cluster, file: Cluster) =>
    planMigration(state.state, fileOf(file), [kek], testRandom());
  const { document, deks } = await plan(clear, clear);
  expect(deks).toHaveLength(4);
  expect(new Set(await unwrapAll(wrappedDeks(document.keys), cluster, [kek]))).toEqual(
    new Set(deks),
  );
  await expect(plan(keyed, clear)).rejects.toThrow("CONTROL_ALREADY_BOOTSTRAPPED");
  await expect(plan(clear, keyed)).rejects.toThrow("CONTROL_ALREADY_BOOTSTRAPPED");
});
