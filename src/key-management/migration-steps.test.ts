// Goal: no step of the migration to encryption runs before every node is ready for it.
// Method: each test violates one precondition, and meets all others.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import { TestGroups } from "../cluster/testing/groups.ts";
import { closeAll } from "../cluster/testing/nodes.ts";
import { fresh } from "../node/testing/harness.ts";
import { until } from "../platform/testing/wait.ts";
import { bothLayers } from "../storage/store/testing/outer-layer.ts";
import {
  expectRefused,
  type KeyNode,
  keepDataUnder,
  openPair,
  openSingle,
  rewriteAll,
  storeValue,
} from "./testing/group.ts";
import { Providers } from "./testing/providers.ts";

const off = { encryption: "off", keks: ["test:a"] } as const;
const steps = ["bootstrap", "enableStorage", "enableLog"] as const;

/** Takes the nodes to the point at which a step may run. */
async function prepareFor(step: (typeof steps)[number], ...nodes: KeyNode[]): Promise<void> {
  await storeValue(...nodes);
  for (const earlier of steps.slice(0, steps.indexOf(step))) await nodes[0].keys[earlier](fresh());
  if (step === "enableLog") for (const node of nodes) await rewriteAll(node, 0);
}

test.each(steps)("%s: refused while a node cannot encrypt, is halted or is down", async (step) => {
  const { cluster, leader, follower } = await openPair(off);
  await prepareFor(step, leader, follower);
  const mayWrite = vi.spyOn(leader.replica.storageKeys, "mayWrite", "get").mockReturnValue(false);
  await expectRefused(leader, leader.keys[step], "a: it has not registered");
  mayWrite.mockRestore();
  follower.replica.applier.halt(new Error("the disk is read-only"));
  await expectRefused(leader, leader.keys[step], "b: it is halted");
  await cluster.kill(follower);
  await expectRefused(leader, leader.keys[step], "ENCRYPTION_NODE_DOWN");
});

test("bootstrap: refused until a follower can unwrap the keys, which are discarded", async () => {
  const { leader, follower } = await openPair(off, { keks: ["test:b"] });
  await expectRefused(leader, leader.keys.bootstrap, "b: it has none of the KEKs");
  await follower.keys.configureKeks(["test:a"]);
  follower.kek("test:a").gone = true;
  const wrap = vi.spyOn(leader.kek("test:a"), "wrap");
  await expectRefused(leader, leader.keys.bootstrap, "[KEK_DENIED] node b");
  expect(leader.replica.node.keystore.list()).toEqual([{ keyId: 3, purpose: "index" }]);
  expect(wrap.mock.calls.map(([raw]) => raw)).toEqual(Array(4).fill(Buffer.alloc(32)));
});

test("bootstrap: refused if another group has none of the KEKs", async () => {
  const groups = new TestGroups();
  for (const kek of ["test:a", "test:b"])
    await groups.add({ ...off, keks: [kek] }, { openKek: new Providers().open });
  await expect(groups.nodes[0].node.keys.bootstrap(fresh())).rejects.toThrow(
    "g1 of group 1: it has none",
  );
  await closeAll(groups.nodes);
});

test("bootstrap: it is in the leader's store at once, and in all before the cutover", async () => {
  const { leader, follower } = await openPair(off);
  const { appliedIndex } = await leader.keys.bootstrap(fresh());
  expect(leader.replica.store.durable.appliedIndex).toBeGreaterThanOrEqual(appliedIndex);
  expect(leader.replica.node.keeper.reread()?.keys.get(2)?.localEpoch).toBe(1);
  await leader.keys.enableStorage(fresh());
  expect(follower.replica.store.durable.appliedIndex).toBeGreaterThanOrEqual(appliedIndex);
  expect((await leader.keys.enableStorage(fresh())).changed).toBe(false);
});

test("enableLog: refused until the store of every node is encrypted", async () => {
  const { leader, follower } = await openPair(off);
  await prepareFor("enableStorage", leader, follower);
  await expectRefused(leader, leader.keys.enableLog, "run enable-storage first");
  for (const node of [leader, follower]) keepDataUnder(node, 0);
  await leader.keys.enableStorage(fresh());
  await expectRefused(leader, leader.keys.enableLog, "unencrypted segments");
  await rewriteAll(leader, 0);
  await expectRefused(leader, leader.keys.enableLog, /node b: \d+ unencrypted files/);
  await rewriteAll(follower, 0);
  const { appliedIndex } = await leader.keys.enableLog(fresh());
  expect(leader.replica.log.first).toBeGreaterThan(appliedIndex);
  vi.spyOn(leader.replica.clusterRole, "shareKeyring").mockRejectedValue(new Error("etcd"));
  await expectRefused(leader, leader.keys.enableLog, "etcd");
});

test("enableLog: the leader later deletes the plaintext that a failure has left", async () => {
  const { leader, follower } = await openPair(off);
  await prepareFor("enableLog", leader, follower);
  const { log, control } = leader.replica;
  const clear = vi.spyOn(log, "clear").mockRejectedValueOnce(new Error("etcd"));
  await expect(leader.keys.enableLog(fresh())).rejects.toThrow("etcd");
  await until(() => clear.mock.calls.length > 1 && log.first > control.logCutover);
});

test("enableLog: on return, the log has a new durable epoch and no plaintext", async () => {
  const node = await openSingle(off);
  await prepareFor("enableLog", node);
  await node.run("set", "last", "CANARY");
  await node.keys.enableLog(fresh());
  expect(node.replica.node.keeper.reread()?.keys.get(2)?.localEpoch).toBe(2);
  expect(
    [...bothLayers(node.disk.contents()).values()].some((file) => file.includes("CANARY")),
  ).toBe(false);
});
