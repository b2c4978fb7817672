// Goal: a new key becomes active only when every node can use it, and only once.
// Method: each test violates one precondition, or examines the files at one step.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { inStep, leaderOf } from "../cluster/testing/nodes.ts";
import { epochRotateAt } from "../control/planning.ts";
import type { OpenKek } from "../crypto/kek/kek-set.ts";
import { epochMax } from "../formats/codec/registration.ts";
import { fresh } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import { until } from "../platform/testing/wait.ts";
import { statusCall } from "../replica/status.ts";
import { registerWriter } from "./register.ts";
import { KeyRequests } from "./requests.ts";
import { Rotation } from "./rotation.ts";
import { certified, erase } from "./testing/erasing.ts";
import { expectRefused, openPair, openSingle, storeValue } from "./testing/group.ts";
import { Providers } from "./testing/providers.ts";

test("rotation: the key is not activated until a follower has unwrapped it", async () => {
  const { leader, follower } = await openPair({ keks: ["test:a"] });
  follower.kek("test:a").down = true;
  await expect(leader.keys.rotate(fresh(), "log", 0)).rejects.toThrow("b: it does not have key 4");
  expect(leader.keys.keyring().active.log).toBe(2);
  follower.kek("test:a").down = false;
  await until(() => follower.replica.node.keystore.has(4));
  expect(await leader.keys.rotate(fresh(), "log", 0)).toMatchObject({ keyId: 4 });
});

test("rotation: a refused key does not stay in memory", async () => {
  const { leader, follower } = await openPair({ keks: ["test:a"] });
  follower.kek("test:a").gone = true;
  const wrap = vi.spyOn(leader.kek("test:a"), "wrap");
  await expectRefused(leader, (id) => leader.keys.rotate(id, "log", 0), "KEK_DENIED");
  expect(wrap.mock.calls.map(([raw]) => raw)).toEqual([Buffer.alloc(32)]);
});

test("rotation: refused in a database without keys", async () => {
  const node = await openSingle({ encryption: "off" });
  await expectRefused(node, (id) => node.keys.rotate(id, "log", 0), "CONTROL_NOT_BOOTSTRAPPED");
});

test.each(["storage", "log"] as const)(
  "rotation: the epoch of a %s key is durable before its activation",
  async (purpose) => {
    const { keys, replica } = await openSingle();
    const propose = replica.propose.bind(replica);
    const epochs: unknown[] = [];
    vi.spyOn(replica, "propose").mockImplementation((...proposal) => {
      epochs.push(replica.node.keeper.reread()?.keys.get(4)?.localEpoch);
      return propose(...proposal);
    });
    await keys.rotate(fresh(), purpose, 0);
    expect(epochs).toEqual([undefined, 1]);
  },
);

test("rotation: the segment under the old key or epoch is closed", async () => {
  const node = await openSingle();
  for (const change of [
    node.keys.registerWriter,
    (id: string) => node.keys.rotate(id, "storage", 0),
  ]) {
    await storeValue(node);
    const closed = node.replica.store.closedSegments().length;
    await change(fresh());
    expect(node.replica.store.closedSegments().length).toBeGreaterThan(closed);
  }
});

test("rotation: expired keys are deleted while the old keys are active", async () => {
  const node = await openSingle();
  vi.spyOn(node.replica.maintenance, "deleteExpired").mockRejectedValue(new Error("expiry"));
  await expectRefused(node, (id) => node.keys.rotate(id, "storage", 0), "expiry");
  await expectRefused(node, (id) => node.keys.rotate(id, "log", 0), "expiry");
});

test("rotation: a member's store lists a storage key before it is activated", async () => {
  const { leader } = await openPair();
  await leader.keys.rotate(fresh(), "storage", 0);
  const { store, control } = leader.replica;
  expect(store.durable.appliedIndex).toBeGreaterThanOrEqual(control.keys.get(4)?.created ?? NaN);
});

test("rotation: a peer key is shared before its activation, and stored after it", async () => {
  const { leader, follower } = await openPair();
  const share = vi
    .spyOn(leader.replica.clusterRole, "shareKeyring")
    .mockRejectedValue(new Error("etcd"));
  await expect(leader.keys.rotate(fresh(), "peer", 0)).rejects.toThrow("etcd");
  expect(leader.keys.keyring().active.peer).toBe(5001);
  share.mockRestore();
  const lagging = [{ appliedIndex: 0 }, { appliedIndex: 1 }];
  interceptCall(leader.replica.node.peers, statusCall, async (send) => {
    const isActivated = leader.keys.keyring().active.peer === 5002;
    return isActivated && lagging.length > 0 ? lagging.shift() : send();
  });
  const { appliedIndex } = await leader.keys.rotate(fresh(), "peer", 0);
  expect(lagging, "the leader waits for the follower").toEqual([]);
  for (const { replica } of [leader, follower])
    expect(replica.store.durable.appliedIndex).toBeGreaterThanOrEqual(appliedIndex);
});

test("rotation: a replaced group gets a peer key above that of its predecessor", async () => {
  const { keys, replica } = await openSingle();
  const { keeper } = replica.node;
  await keeper.write({ ...keeper.document, replacedPeerKey: 5007 });
  await until(() => keys.keyring().active.peer !== 5001);
  expect(keys.keyring().active.peer).toBe(5008);
  const rotation = new Rotation(new KeyRequests(replica));
  expect(rotation.wasBecause("replacement", "peer")).toBe(true);
  await keys.rotate(fresh(), "peer", 0);
  expect(rotation.wasBecause("replacement", "peer")).toBe(false);
});

test("rotation: a key with few epochs left is replaced, at startup and while serving", async () => {
  const node = await openSingle();
  await node.replica.node.keeper.raiseEpochs(new Map([[2, epochRotateAt]]));
  const restarted = await openSingle({}, {}, node.disk.fork({ kind: "kept" }));
  expect(restarted.keys.keyring().active.log).toBe(4);
  await until(() => node.keys.keyring().active.log === 4);
});

test("rotation: the leader replaces a key under which a follower has few epochs left", async () => {
  const { leader, follower } = await openPair();
  await follower.replica.node.keeper.raiseEpochs(new Map([[1, epochRotateAt]]));
  await follower.keys.registerWriter(fresh());
  await until(() => leader.keys.keyring().active.storage !== 1);
});

/** With four of these KEKs, fifty keys fill the keyring. */
const openBulky: OpenKek = async (spec) => {
  const kek = await new Providers().open(spec);
  const padding = Buffer.alloc(3800);
  return {
    ...kek,
    wrap: async (dek, binding) => Buffer.concat([padding, await kek.wrap(dek, binding)]),
    unwrap: (wrapped, binding) => kek.unwrap(wrapped.subarray(padding.length), binding),
  };
};

test("rotation: it stops while the keyring can still recover", { tags: "slow" }, async () => {
  const keks = [..."abcde"].map((letter) => `test:${letter}`);
  const deps = { openKek: openBulky };
  const first = await openSingle({ keks: keks.slice(1) }, deps);
  const node = await openSingle({ keks }, deps, first.disk.fork({ kind: "kept" }));
  const rotation = new Rotation(new KeyRequests(node.replica));
  const fill = async (rotate: () => Promise<unknown>): Promise<void> => {
    for (let n = 0; n < 50; n++) await rotate();
  };
  expect(node.node.status().nearLimits).toBeUndefined();
  await expect(fill(() => rotation.because("age", "log"))).rejects.toThrow(/KEYRING_FULL.*75 %/);
  expect(node.node.status().nearLimits).toEqual(["keyring"]);
  await expect(fill(() => node.keys.rotate(fresh(), "log", 0))).rejects.toThrow(/95 %/);
  await expectRefused(node, (id) => node.keys.addKek(id, keks[0]), "KEYRING_FULL");
  expect(node.disk.readFile("/data/encryption/keys.json").length).toBeLessThan(2 ** 20);
  await certified(node, await erase(node));
  expect(node.node.status().nearLimits).toBeUndefined();
  await rotation.because("age", "log");
});

test("rotation: a key that has encrypted its limit of bytes is replaced", async () => {
  const node = await openSingle({ rotateAfter: ["storage:32kb"] });
  await node.run("set", "large", Buffer.alloc(40_000));
  await node.node.checkpoint();
  await until(() => node.keys.keyring().active.storage !== 1);
  expect(node.keys.keyring().active.log).toBe(2);
});

test("registration: a deposed leader proposes none", async () => {
  const { replica } = await openSingle();
  const { last } = replica.log;
  await expect(registerWriter(replica, "on", () => false)).rejects.toThrow("NODE_NOT_LEADER");
  expect(replica.log.last).toBe(last);
});

test("registration: leader and follower continue their stores with a new epoch", async () => {
  const { leader, follower } = await openPair();
  for (const { keys, replica } of [leader, follower]) {
    const { epoch } = replica.storageKeys.active();
    await keys.registerWriter(fresh());
    expect(replica.storageKeys.active().epoch).toBeGreaterThan(epoch);
  }
});

test("registration: leader and follower repeat the last epoch while a KEK is missing", async () => {
  const { cluster, leader, follower } = await openPair();
  for (const node of [leader, follower]) {
    node.kek("test:b").gone = true;
    await node.replica.node.keeper.raiseEpochs(new Map([1, 2].map((id) => [id, epochMax])));
    for (let n = 0; n < 2; n++) await node.keys.registerWriter(fresh());
  }
  await storeValue(leader, follower);
  cluster.depose();
  const next = await leaderOf([leader, follower]);
  expect(await next.run("append", "k", "w")).toBe(":2\r\n");
  await inStep([leader, follower]);
  expect(next.node.status()).toMatchObject({ active: { storage: 1 }, nearLimits: ["epochs"] });
});
