// Goal: a key is destroyed only if no node needs it, and then no copy of it remains.
// Method: each test violates one precondition, and meets all others.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { caughtUp } from "../backup/write/testing/rig.ts";
import { fresh } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { until } from "../platform/testing/wait.ts";
import { proofCall } from "./members.ts";
import {
  expectRefused,
  type KeyNode,
  keepDataUnder,
  openPair,
  openSingle,
  placesOf,
  rewriteAll,
  storeValue,
} from "./testing/group.ts";

const stateOf = ({ replica }: KeyNode, keyId: number) => replica.control.keys.get(keyId)?.state;

/** Replaces storage key 1, under which every node keeps a value. */
async function leaveDataUnderOldKey(...nodes: KeyNode[]): Promise<void> {
  await storeValue(...nodes);
  for (const node of nodes) keepDataUnder(node, 1);
  await nodes[0].keys.rotate(fresh(), "storage", 0);
  for (const { replica } of nodes) await until(() => replica.storageKeys.active().keyId === 4);
}

test("retire: refused while only a follower still has data under the key", async () => {
  const { leader, follower } = await openPair();
  await leaveDataUnderOldKey(leader, follower);
  await rewriteAll(leader, 1);
  expect((await leader.keys.proof(1)).clean).toBe(true);
  await expectRefused(leader, (id) => leader.keys.retire(id, 1), /KEY_IN_USE.*on node b/);

  await rewriteAll(follower, 1);
  await leader.keys.retire(fresh(), 1);
  await until(async () => (await placesOf(follower, 1)).length === 0);
  expect(await follower.run("get", "k")).toBe("$1\r\nv\r\n");
});

test("retire: refused while the node has data under the key, even if it is fenced", async () => {
  const node = await openSingle();
  await leaveDataUnderOldKey(node);
  await expectRefused(node, (id) => node.keys.retire(id, 1), /KEY_IN_USE.*store segment/);
  await node.keys.fence(fresh(), 1);
  await expectRefused(node, (id) => node.keys.retire(id, 1), /KEY_IN_USE.*store segment/);
});

test("retire: refused while a transfer still links a file under the key", async () => {
  const node = await openSingle();
  await leaveDataUnderOldKey(node);
  const [name] = node.disk
    .list("/data/store")
    .filter((one) => one.endsWith(".segment"))
    .sort();
  node.disk.makeDirectory("/data/snapshot/sending");
  node.disk.link(`/data/store/${name}`, `/data/snapshot/sending/${name}`);
  await rewriteAll(node, 1);
  await expectRefused(node, (id) => node.keys.retire(id, 1), /KEY_IN_USE.*1 linked file/);
});

test("retire and fence: an active or unknown key is refused", async () => {
  const node = await openSingle();
  for (const operation of [node.keys.retire, node.keys.fence]) {
    for (const keyId of [1, 2, 3, 5001])
      await expectRefused(node, (id) => operation(id, keyId), "CONTROL_KEY_ACTIVE");
    await expectRefused(node, (id) => operation(id, 9), "CONTROL_KEY_UNKNOWN");
  }
});

test("retire: the key of an unfinished rotation must be fenced first", async () => {
  const node = await openSingle();
  vi.spyOn(node.replica.node.keeper, "raiseEpochs").mockRejectedValueOnce(new Error("disk"));
  await expect(node.keys.rotate(fresh(), "log", 0)).rejects.toThrow("disk");
  await expectRefused(node, (id) => node.keys.retire(id, 4), "a rotation in progress");
  await node.keys.fence(fresh(), 4);
  await node.keys.retire(fresh(), 4);
  expect(await placesOf(node, 4)).toEqual([]);
});

test("retire: refused before the purge of the log entries that a stopped node needs", async () => {
  const { cluster, leader, follower } = await openPair();
  await cluster.kill(follower);
  await leader.keys.rotate(fresh(), "log", 0);
  const clear = vi.spyOn(leader.replica.log, "clear");
  await expectRefused(leader, (id) => leader.keys.retire(id, 2), /KEY_NODE_DOWN.*node b/);
  expect(clear).not.toHaveBeenCalled();
});

test("retire: data that is written just before the fence keeps the key", async () => {
  const { leader } = await openPair();
  await leader.keys.rotate(fresh(), "log", 0);
  const late = { clean: false, counted: [{ surface: "log entry", count: 1 }] };
  interceptCall(leader.replica.node.peers, proofCall, async (send) =>
    stateOf(leader, 2) === "fenced" ? late : send(),
  );
  await expect(leader.keys.retire(fresh(), 2)).rejects.toThrow("KEY_IN_USE");
  expect(stateOf(leader, 2)).toBe("fenced");
});

test("retire: it fails while the group's document may still have the wrapped key", async () => {
  const { leader } = await openPair();
  await leader.run("set", "k", "v");
  await leader.keys.rotate(fresh(), "log", 0);
  vi.spyOn(leader.replica.clusterRole, "shareKeyring").mockRejectedValue(new Error("etcd"));
  await expect(leader.keys.retire(fresh(), 2)).rejects.toThrow("etcd");
  expect(await placesOf(leader, 2)).toEqual([]);
});

test.each(["retry", "restart"])("retire: a %s completes a failed purge", async (remedy) => {
  let node = await openSingle();
  await storeValue(node);
  await node.keys.rotate(fresh(), "log", 0);
  const request = fresh();
  vi.spyOn(node.replica.store.compactor, "clearControls").mockResolvedValueOnce([1]);
  await expect(node.keys.retire(request, 2)).rejects.toThrow("CLEARING_INCOMPLETE");
  expect(await node.keys.proof(2)).toMatchObject({ state: "retired", clean: false });
  if (remedy === "retry") await node.keys.retire(request, 2);
  else node = await openSingle({}, {}, node.disk.fork({ kind: "kept" }));
  await until(async () => (await node.keys.proof(2)).clean);
});

test("retire: the backup counts in the proof until its older bases are pruned", async () => {
  const node = await openSingle({}, { destination: new MemoryObjects() });
  await storeValue(node);
  await caughtUp(node);
  await node.keys.rotate(fresh(), "log", 0);
  const requestBase = vi.spyOn(node.replica.backup ?? expect.unreachable(), "requestBase");
  await node.keys.retire(fresh(), 2);
  expect(requestBase).toHaveBeenCalled();
  expect((await node.keys.proof(2, "files")).clean).toBe(true);
  expect((await node.keys.proof(2)).clean).toBe(false);
});
