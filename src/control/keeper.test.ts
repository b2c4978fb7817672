// Goal: no epoch is used twice, and the keyring file only moves forward within its own history.
import { expect, test, vi } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { KeyringFileDocument } from "./document.ts";
import { KeyringFileKeeper } from "./keeper.ts";
import { keyringFileBytesMax } from "./keyring-file-parse.ts";
import { planIncarnation } from "./planning.ts";
import {
  add,
  Cluster,
  clearCluster,
  clusterAfter,
  fileOf,
  macs,
  wrappedKeysOf,
} from "./testing/cluster.ts";
import { TestKek, TestNode, testRandom } from "./testing/world.ts";

test("keeper: a follower that becomes the leader plans other epochs than before", async () => {
  const random = testRandom(900);
  const node = await TestNode.start({ disk: new MemoryDisk(), random, keks: [new TestKek(7)] });
  await node.write();
  const { keeper, state } = node;
  const take = () => keeper.take((document) => planIncarnation(state, document, random));
  const [one, other] = await Promise.all([take(), take()]);
  for (const [keyId, epoch] of one.epochs) expect(other.epochs.get(keyId)).toBe(epoch + 1);
  expect(keeper.epochOf(1)).toBe(other.storage?.epoch);
});

const path = "/data/encryption/keys.json";

/** A keeper that has not written its file yet, so that `reread` shows whether it does. */
function keeperOf(document: KeyringFileDocument | null) {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  return { disk, keeper: new KeyringFileKeeper(disk, "/data", macs, document) };
}

test("keeper: an epoch only rises, and only under a known key", async () => {
  for (const [keyId, world] of [clearCluster(), clusterAfter()].entries()) {
    const { keeper } = keeperOf(fileOf(world));
    await keeper.raiseEpochs(new Map());
    expect(keeper.reread()).toBeNull();
    await keeper.raiseEpochs(new Map([[keyId, 5]]));
    expect([keeper.epochOf(keyId), keeper.epochOf(1 - keyId)]).toEqual([5, 0]);
    expect(keeper.reread()).toEqual(keeper.document);
    await expect(keeper.raiseEpochs(new Map([[keyId, 5]]))).rejects.toThrow("only once");
    await expect(keeper.raiseEpochs(new Map([[1 - keyId, 6]]))).rejects.toThrow("unknown key");
  }
});

test("keeper: a bootstrap stores the planned epochs, and zeroes the plaintext key", async () => {
  const { keeper } = keeperOf(null);
  keeper.onWrite = vi.fn();
  await keeper.follow(new Cluster().state, "node-a");
  await keeper.follow(clearCluster().state, "node-a");
  const { clear } = keeper.document;
  keeper.plan(new Map([[2, 7]]));
  const world = clearCluster();
  world.bootstrap();
  await keeper.follow(world.state, "node-a");
  await keeper.follow(world.state, "node-a");
  expect(keeper.reread()?.keys.get(2)?.localEpoch).toBe(7);
  expect(clear?.raw).toEqual(Buffer.alloc(32));
  expect(keeper.onWrite).toHaveBeenCalledTimes(2);
});

test("keeper: an unencrypted database keeps its index key when the file is replaced", async () => {
  const world = clearCluster();
  const { keeper } = keeperOf(fileOf(world, { appliedIndex: 0 }));
  await keeper.follow(world.state, "node-a");
  expect(keeper.document.clear?.raw).toEqual(Buffer.alloc(32, 5));
});

test("keeper: the file of another history is not replaced", async () => {
  const { keeper } = keeperOf(fileOf(clusterAfter(add(4, "log", 2)), { featureLevel: 2 }));
  for (const changes of [[add(4, "log", 2)], [add(4, "storage", 1), add(5, "log", 2)]])
    await expect(keeper.follow(clusterAfter(...changes).state, "node-a")).rejects.toThrow(
      "SIDECAR_CONFLICT",
    );
  expect(keeper.reread()).toBeNull();
});

test("keeper: a single node's durable index only rises, and a full disk is no error", async () => {
  const member = keeperOf(fileOf(clusterAfter(), { generation: 1 })).keeper;
  await member.noteDurable(5);
  expect(member.reread()).toBeNull();
  const { keeper, disk } = keeperOf(fileOf(clusterAfter()));
  await keeper.noteDurable(5);
  disk.fail("rename", "EIO");
  for (const index of [4, 5]) await keeper.noteDurable(index);
  await expect(keeper.noteDurable(6)).rejects.toThrow("EIO");
  disk.fail("rename", "ENOSPC");
  await keeper.noteDurable(6);
  expect([keeper.reread()?.durableIndex, keeper.document.durableIndex]).toEqual([5, 5]);
});

test("keeper: a file that was edited or is too large is not read back", async () => {
  const { keeper, disk } = keeperOf(null);
  await keeper.write(fileOf(clusterAfter()));
  disk.replaceFile(path, Buffer.from(disk.readFile(path).toString().replace("node-a", "node-b")));
  const status = { ...disk.status(path)!, bytes: keyringFileBytesMax };
  vi.spyOn(disk, "status").mockReturnValue(status);
  expect(() => keeper.reread()).toThrow("SIDECAR_TAMPERED");
  status.bytes++;
  expect(() => keeper.reread()).toThrow("SIDECAR_UNREADABLE");
});

test("keeper: it holds a key only if the purpose and one wrapped copy are the same", () => {
  const [copy] = wrappedKeysOf(4);
  const [one, other] = ["one", "other"].map((kekId) => ({ ...copy, kekId }));
  const after = (change: object) => clusterAfter({ ...add(4, "log", 2), ...change });
  const { keeper } = keeperOf(fileOf(after({ wrappedKeys: [one, copy] })));
  expect(keeper.holds(after({ wrappedKeys: [other, copy] }).state, 4)).toBe(true);
  for (const change of [
    { wrappedKeys: [other] },
    { wrappedKeys: wrappedKeysOf(5) },
    add(4, "storage", 1),
    { keyId: 5 },
  ])
    expect(keeper.holds(after(change).state, 4)).toBe(false);
  expect(keeperOf(null).keeper.holds(after({}).state, 4)).toBe(false);
});
