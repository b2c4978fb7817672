// Goal: a node gets its keys only from an authentic keyring of the expected database.
// Method: the first half of startup runs alone, so that no later check can hide a missing one.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { thisBuild } from "../base/feature-level.ts";
import { closeAll, TestCluster } from "../cluster/testing/nodes.ts";
import { Keystore } from "../crypto/keystore.ts";
import { encodeManifest, readUnverified } from "../formats/files/manifest.ts";
import { openSingle, storeValue } from "../key-management/testing/group.ts";
import { Providers } from "../key-management/testing/providers.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { folders, keyringGroup } from "../replica/files/data-directory.ts";
import { openSegmentLog } from "../storage/log/segments/open.ts";
import { appendNumbered } from "../storage/log/testing/segments.ts";
import { manifestKind, manifestPath } from "../storage/store/segments/format/file-names.ts";
import { authenticateDocument } from "./check-group.ts";
import { SharedDocument } from "./group-document.ts";
import { type KeyMaterialDeps, openKeyMaterial } from "./key-material.ts";
import { KnownData } from "./known-database.ts";
import { replicaOf } from "./restore/testing/rig.ts";
import { fresh, smallOptions } from "./testing/harness.ts";

const path = "/data/encryption/keys.json";
const clusterId = "ab".repeat(16);
const { open: openKek } = new Providers();

async function openKeys(
  disk: MemoryDisk,
  options: Partial<NodeOptions> = {},
  deps: Partial<KeyMaterialDeps> = {},
) {
  disk.makeDirectory("/data");
  const system = { disk, random: systemRandom, primitives: nodePrimitives };
  return openKeyMaterial(
    { ...smallOptions, ...options },
    { ...system, keks: [await openKek("test:a")], ...deps },
  );
}

async function stoppedDisk(initialLevel = thisBuild.initialLevel): Promise<MemoryDisk> {
  const node = await openSingle({ nodeId: "a" }, { build: { ...thisBuild, initialLevel } });
  await storeValue(node);
  await node.node.close();
  expect(node.replica.node.keystore.list()).toEqual([]);
  expect(node.replica.node.kekSet.keks).toEqual([]);
  return node.disk;
}

function clear(disk: MemoryDisk, folder: string): MemoryDisk {
  const copy = disk.fork({ kind: "kept" });
  for (const name of copy.list(`/data/${folder}`)) copy.unlink(`/data/${folder}/${name}`);
  return copy;
}

/** A state directory that remembers another database. */
function knownOther(disk: MemoryDisk): KnownData {
  const known = KnownData.claim(disk, "/other-state", "/data");
  known.confirm({ cluster: Buffer.from(clusterId, "hex"), nodeId: "other", clear: null });
  return known;
}

async function runningGroup() {
  const cluster = new TestCluster();
  const node = await cluster.open("a", { keks: ["test:a"] }, { openKek });
  onTestFinished(() => closeAll([node]));
  return {
    node,
    root: cluster.storage.connect(Date.now),
    disk: cluster.disks.get("a") as MemoryDisk,
  };
}

test("first start: no keys are created unless every precondition holds", async () => {
  const disk = new MemoryDisk();
  const broken = new StrongroomError("KEK_MISSING");
  await expect(openKeys(disk, { clusterId })).rejects.toThrow("CLUSTER_OTHER");
  await expect(openKeys(disk, {}, { broken })).rejects.toBe(broken);
  await expect(openKeys(disk, {}, { mayCreate: () => Promise.reject(broken) })).rejects.toBe(
    broken,
  );
  expect(disk.status(path)).toBeNull();
  await expect(openKeys(new MemoryDisk({ noDirectorySync: true }))).rejects.toThrow(
    "FSYNC_UNSUPPORTED",
  );
  await expect(new TestCluster().open("a", { clusterId, founders: 3 })).rejects.toThrow(
    "CLUSTER_OTHER",
  );
});

test("start: an edited keyring file is refused, and its keys are zeroed", async () => {
  const disk = new MemoryDisk();
  await openKeys(disk, { nodeId: "one" });
  await expect(openKeys(disk, { clusterId })).rejects.toThrow("CLUSTER_OTHER");
  disk.replaceFile(path, Buffer.from(disk.readFile(path).toString().replace('"one"', '"two"')));
  using add = vi.spyOn(Keystore.prototype, "add");
  await expect(openKeys(disk)).rejects.toThrow("SIDECAR_TAMPERED");
  expect((add.mock.contexts[0] as Keystore).list()).toEqual([]);
});

test("start: the store and the log must each belong to the keyring file", async () => {
  const disk = await stoppedDisk();
  const other = new MemoryDisk();
  await openKeys(other);
  disk.replaceFile(path, other.readFile(path));
  for (const folder of ["store", "log"])
    await expect(openKeys(clear(disk, folder))).rejects.toThrow("SIDECAR_FOREIGN");
});

test("start: the log must reach the keyring file's last change and durable index", async () => {
  const disk = await stoppedDisk();
  for (const change of [{ appliedIndex: 99 }, { durableIndex: 99 }]) {
    const copy = disk.fork({ kind: "kept" });
    const { keeper, document } = await openKeys(copy);
    await keeper.write({ ...document, ...change });
    await expect(openSingle({}, {}, copy)).rejects.toThrow("SIDECAR_NEWER");
  }
});

test("rebuild: it needs the id of the node that wrote the data, and skips epochs", async () => {
  const disk = clear(await stoppedDisk(), "encryption");
  expect((await openKeys(disk)).keeper.epochOf(1)).toBe(17);
  await expect(openKeys(disk, { nodeId: "b" })).rejects.toThrow(/NODE_ID_CHANGED.*by node a/);
  await expect(openKeys(clear(disk, "log"))).rejects.toThrow("DATA_DIR_STORE_ONLY");
  const onlyLog = clear(disk, "store");
  await expect(openKeys(onlyLog)).rejects.toThrow("NODE_ID_UNKNOWN");
  await expect(openKeys(onlyLog, { nodeId: "b" })).rejects.toThrow("never wrote here");
  const known = knownOther(onlyLog);
  await expect(openKeys(onlyLog, {}, { known })).rejects.toThrow("NODE_ID_UNKNOWN");
});

test("rebuild: an unencrypted log also needs the id of the node that wrote it", async () => {
  const options = { encryption: "off", nodeId: "a" } as const;
  const disk = clear(clear((await openSingle(options)).disk, "encryption"), "store");
  await expect(openKeys(disk, { ...options, nodeId: "b" })).rejects.toThrow("never wrote here");
  expect((await openKeys(disk, options)).rebuilt).toBe(true);
});

test.for([2, 3])("rebuild: the store must belong to the manifest's cluster (%i)", async (level) => {
  const disk = clear(await stoppedDisk(level), "encryption");
  const manifest = manifestPath("/data/store");
  const { entries } = readUnverified(manifestKind, disk.readFile(manifest), manifest);
  entries[0].write(clusterId, "hex");
  disk.replaceFile(manifest, encodeManifest(manifestKind, entries, null));
  // From level 3, the manifest has wrapped keys, which are bound to the cluster.
  await expect(openKeys(disk)).rejects.toThrow(level === 2 ? "STORE_FOREIGN" : "KEY_WRAP_DAMAGED");
});

test("rebuild: without a store, the first log entry must create the keys", async () => {
  const disk = new MemoryDisk();
  const { group, log: directory } = keyringGroup("/data");
  const cluster = Buffer.from(clusterId, "hex");
  const log = openSegmentLog({ disk, directory, cluster, group, scheduler: systemScheduler });
  await appendNumbered(log, 1, [100]);
  await log.close();
  await expect(openKeys(disk, { nodeId: "a" })).rejects.toThrow("SIDECAR_MISSING");
});

test("join: the keys of another database than the known one are never written", async () => {
  const { root } = await runningGroup();
  const disk = new MemoryDisk();
  const known = knownOther(disk);
  await expect(openKeys(disk, {}, { root, known })).rejects.toThrow("DATA_DIR_EXCHANGED");
  expect(disk.status(path)).toBeNull();
});

test("join: the secrets that authenticate the group's document are zeroed", async () => {
  const { node, root } = await runningGroup();
  await node.node.close();
  const bytes = (await root.keyring()) ?? expect.unreachable();
  const deps = { root, primitives: nodePrimitives, keks: [await openKek("test:a")] };
  using derive = vi.spyOn(Keystore.prototype, "macKey");
  await authenticateDocument(bytes, { cluster: null, floor: 0 }, smallOptions, deps);
  const secrets = derive.mock.results.map(({ value }) => value.toString("hex"));
  expect(new Set(secrets)).toEqual(new Set(["00".repeat(32)]));
});

test("join: the group's document must fit the join token and the encryption mode", async () => {
  const { node, root } = await runningGroup();
  const disk = new MemoryDisk();
  const join = (options: Partial<NodeOptions>) => openKeys(disk, options, { root });
  await expect(join({ clusterId })).rejects.toThrow("CLUSTER_OTHER");
  await expect(join({ peerKeyMin: 5002 })).rejects.toThrow("CLUSTER_DOCUMENT_REFUSED");
  await expect(join({ encryption: "off", peerKeyMin: 5001 })).rejects.toThrow("OFF_OVER_SEALED");
  await expect(openKeys(disk, { encryption: "off" }, { root, keks: [] })).rejects.toThrow(
    "OFF_OVER_SEALED",
  );
  await join({ clusterId: node.node.keys.keyring().clusterId });
  expect(disk.status(`/data/${folders.joining}`), "it is not a founder").not.toBeNull();
  await expect(join({ peerKeyMin: 5002 })).rejects.toThrow("requires peer key 5002");
});

test("member: it does not start in the group of another database or copy", async () => {
  const own = await runningGroup();
  const other = await runningGroup();
  const disk = own.disk.fork({ kind: "kept" });
  await expect(openKeys(disk, {}, { root: other.root })).rejects.toThrow("RECOVERY_OTHER_DATABASE");
  const { keeper, document } = await openKeys(disk, {}, { root: own.root });
  await keeper.write({ ...document, historyId: clusterId });
  await expect(openKeys(disk, {}, { root: own.root })).rejects.toThrow("RECOVERY_OTHER_COPY");
});

test("member: it adopts no document that is older or belongs to another database", async () => {
  const own = await runningGroup();
  const other = await runningGroup();
  const { node } = replicaOf(own.node);
  const read = async (bytes: Buffer | null) => {
    using _keyring = vi
      .spyOn(node.cluster?.root ?? expect.unreachable(), "keyring")
      .mockResolvedValue(bytes);
    return await new SharedDocument(node).read();
  };
  const bytes = await own.root.keyring();
  const old = await read(bytes);
  expect(old).not.toBeNull();
  expect(await read(await other.root.keyring())).toBeNull();
  await own.node.node.keys.rotate(fresh(), "peer", 0);
  expect(await read(bytes)).toBeNull();
  expect(await new SharedDocument(node).take(old)).toBe(false);
});
