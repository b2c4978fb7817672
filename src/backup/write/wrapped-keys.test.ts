// Goal: the backup tracks KEK changes, and a proof is not clean while the backup holds the key.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { systemDeps } from "../../crypto/kek/deps.ts";
import { RemoteKek, type RemoteKms } from "../../crypto/kek/remote.ts";
import { decodeKeyObject, encodeKeyObject } from "../../formats/backup/key.ts";
import { BackupRig } from "../../node/restore/testing/rig.ts";
import { fresh, type TestNode } from "../../node/testing/harness.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import {
  backupOf,
  caughtUp,
  examineOnly,
  kekNamed,
  movableClock,
  openWithBackup,
  statusOf,
} from "./testing/rig.ts";
import { wrapKey } from "./wrapped-keys.ts";

const [a, b] = ["test:a", "test:b"].map((spec) => kekNamed(spec).id);
const needsKek = { code: "BACKUP_NEEDS_KEK" };

function kekIdsIn({ objects }: MemoryObjects): string[] {
  const keys = [...objects].filter(([name]) => name.includes("/keys/"));
  return [...new Set(keys.map(([name, bytes]) => decodeKeyObject(bytes, name).wrap.kekId))].sort();
}

async function withHistory(destination: MemoryObjects, disk = new MemoryDisk(), deps = {}) {
  const test = await openWithBackup(disk, destination, { backupNewTimeline: true }, deps);
  await test.run("SET", "early", "1");
  await backupOf(test).takeBase();
  await test.node.keys.configureKeks(["test:a", "test:b"]);
  return test;
}

test("backup: an added KEK opens all of it, and a removed one nothing", async () => {
  const destination = new MemoryObjects();
  const test = await withHistory(destination);
  await test.node.keys.addKek(fresh(), "test:b");
  expect((await examineOnly(destination.objects, "test:b")).text).toContain("early");
  const leaked = new Map(destination.objects);
  await test.node.keys.removeKek(fresh(), a);
  await test.run("SET", "late", "1");
  await caughtUp(test);
  expect(kekIdsIn(destination)).toEqual([b]);
  expect((await examineOnly(destination.objects, "test:b")).text).toMatch(/early.*late/s);
  // The old KEK and old key objects do not open the later records.
  await expect(examineOnly(new Map([...leaked, ...destination.objects]))).rejects.toThrow("no key");
});

test("backup: a replaced KEK leaves it, and one can renew its own wrapped keys", async () => {
  const destination = new MemoryObjects();
  const { node } = await withHistory(destination);
  await node.keys.replaceKek(fresh(), a, "test:b");
  expect(kekIdsIn(destination)).toEqual([b]);
  const before = [...destination.objects.keys()].filter((name) => name.includes("/keys/"));
  await node.keys.replaceKek(fresh(), b, "test:b");
  expect(before.filter((name) => destination.objects.has(name))).toEqual([]);
  expect((await examineOnly(destination.objects, "test:b")).text).toContain("early");
});

test("backup: a KEK stays while the destination is down, unless the operator insists", async () => {
  const destination = new MemoryObjects();
  const { node } = await withHistory(destination);
  await node.keys.addKek(fresh(), "test:b");
  destination.fault = (call) => (call === "list" ? "down" : null);
  await expect(node.keys.removeKek(fresh(), a)).rejects.toMatchObject(needsKek);
  expect(node.keys.keyring().keys[0].kekIds).toEqual([a, b]);
  await node.keys.removeKek(fresh(), a, true);
  destination.fault = () => null;
  await until(() => kekIdsIn(destination).length === 1);
  await examineOnly(destination.objects, "test:b");
});

test("backup: a KEK stays while another timeline opens only with it", async () => {
  const destination = new MemoryObjects();
  await (await withHistory(destination)).node.close();
  const other = [...destination.objects.keys()];
  const { node } = await withHistory(destination);
  await expect(node.keys.replaceKek(fresh(), a, "test:b")).rejects.toMatchObject(needsKek);
  for (const name of other) destination.objects.delete(name);
  await node.keys.replaceKek(fresh(), a, "test:b");
});

test("backup: a corrupt wrapped key is replaced before the last valid one is deleted", async () => {
  const destination = new MemoryObjects();
  const opened = await withHistory(destination);
  await opened.node.keys.addKek(fresh(), "test:b");
  for (const [name, bytes] of destination.objects) {
    const object = name.includes("/keys/") ? decodeKeyObject(bytes, name) : null;
    if (object?.wrap.kekId !== b) continue;
    const wrap = { kekId: b, bytes: Buffer.alloc(object.wrap.bytes.length) };
    destination.objects.set(name, encodeKeyObject({ ...object, wrap }));
  }
  await opened.node.keys.removeKek(fresh(), a);
  await caughtUp(opened);
  expect((await examineOnly(destination.objects, "test:b")).text).toContain("early");
});

test("backup: a wrapped key that its KEK cannot unwrap is never stored", async () => {
  const kek = kekNamed("test:a");
  const wrap = kek.wrap.bind(kek);
  kek.wrap = (_, binding) => wrap(Buffer.alloc(32), binding);
  const place = { database: Buffer.alloc(16), group: 0, timeline: "0".repeat(32), writerEpoch: 1 };
  const wrapping = wrapKey(place, Buffer.alloc(32, 1), kek, systemRandom);
  await expect(wrapping).rejects.toThrow("KEY_WRAP_DAMAGED");
});

/**
 * `NodeDeps` with key services, of which `test:a` never answers. The others are so slow that the
 * pause after a failed call ends during startup, as it does with a large store.
 */
function withHangingService() {
  const openKek = async (spec: string) => {
    const kek = kekNamed(spec);
    const answer = () => (spec === "test:a" ? new Promise<void>(() => {}) : pause(600));
    const kms: RemoteKms = {
      id: kek.id,
      provider: "test",
      wrap: (dek, binding) => answer().then(() => kek.wrap(dek, binding)),
      unwrap: (wrapped, binding) => answer().then(() => kek.unwrap(wrapped, binding)),
      examine: answer,
      judge: () => expect.unreachable(),
      close: () => {},
    };
    return new RemoteKek(kms, systemDeps());
  };
  return { openKek };
}

test("backup: a key service that hangs delays startup once, and prevents no check", async () => {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  const options = { keks: ["test:a", "test:b"], backupIntervalMs: 1000, flushIntervalMs: 1000 };
  const first = await openWithBackup(disk, destination, options);
  const outdated = disk.fork({ kind: "kept" });
  for (const purpose of ["storage", "log"] as const) await first.node.rotate(purpose);
  await caughtUp(first);
  await first.node.close();
  const refused = openWithBackup(outdated, destination, options, withHangingService());
  await expect(refused).rejects.toThrow("BACKUP_AHEAD");
  const startMs = Date.now();
  const required = { ...options, backupRequired: true };
  const again = await openWithBackup(disk, destination, required, withHangingService());
  await again.run("SET", "late", "1");
  await until(() => statusOf(again).shippedIndex === again.node.status().appliedIndex);
  expect(statusOf(again).state).toBe("degraded");
  expect(Date.now() - startMs).toBeLessThan(30_000);
});

test("backup: a key service that hangs delays a reader only once", async () => {
  const destination = new MemoryObjects();
  const keks = ["test:a", "test:b"];
  const test = await openWithBackup(new MemoryDisk(), destination, { keks });
  const records: number[] = [];
  for (let n = 0; n < 8; n++) records.push((await backupOf(test).takeBase()).record);
  const name = { group: 0, timeline: backupOf(test).status().timeline };
  await test.node.close();
  const rig = Object.assign(new BackupRig(destination, withHangingService().openKek), { keks });
  const startMs = Date.now();
  await rig.reading(async (timelines) => {
    for (const number of records) await timelines.of(name).base(number);
  });
  expect(Date.now() - startMs).toBeLessThan(25_000);
});

async function retireFirst({ node }: TestNode, purpose: "storage" | "log"): Promise<number> {
  const keyId = node.status().active[purpose];
  await node.rotate(purpose);
  await node.keys.startRewrite(fresh(), keyId, 0);
  await until(() => (node.keys.rewrite(keyId)?.state ?? "done") === "done");
  await node.keys.retire(fresh(), keyId);
  return keyId;
}

async function holders({ node }: TestNode, keyId: number): Promise<string[]> {
  const { clean, counted } = await node.keys.proof(keyId);
  const found = counted.filter(({ count }) => count > 0).map(({ surface }) => surface);
  expect(clean).toBe(found.length === 0);
  return found;
}

test.each(["storage", "log"] as const)("backup: holds a retired %s key", async (purpose) => {
  const destination = new MemoryObjects();
  destination.versions = [];
  const test = await withHistory(destination);
  const keyId = await retireFirst(test, purpose);
  expect(await holders(test, keyId)).toEqual(["backup"]);
  await caughtUp(test);
  expect((await examineOnly(destination.objects)).base?.gaps).toEqual([]);
  await test.node.keys.pruneBackup(Number.MAX_SAFE_INTEGER);
  expect(await holders(test, keyId)).toEqual(["old version in the backup"]);
  destination.versions = [];
  // The old versions of later writer epochs do not have the key.
  await test.node.keys.pruneBackup(Number.MAX_SAFE_INTEGER);
  expect(await holders(test, keyId)).toEqual([]);
  destination.fault = (call) => (call === "folders" ? "down" : null);
  expect(await holders(test, keyId)).toEqual(["backup"]);
});

test("backup: another timeline of the database holds a retired key", async () => {
  const destination = new MemoryObjects();
  const disk = new MemoryDisk();
  const first = await withHistory(destination, disk);
  const copy = disk.fork({ kind: "kept" });
  await backupOf(first).takeBase();
  await first.node.close();
  const other = [...destination.objects.keys()];
  const test = await withHistory(destination, copy);
  const keyId = await retireFirst(test, "log");
  await test.node.keys.pruneBackup(Number.MAX_SAFE_INTEGER);
  expect(await holders(test, keyId)).toEqual(["backup"]);
  for (const name of other) expect(destination.objects.delete(name)).toBe(true);
  expect(await holders(test, keyId)).toEqual([]);
});

test("backup: a dead destination does not prevent a retirement", async () => {
  const destination = new MemoryObjects();
  const { clock, pass } = movableClock();
  const test = await withHistory(destination, new MemoryDisk(), { clock });
  destination.fault = () => {
    pass(1000);
    return "down";
  };
  await test.run("SET", "unshipped", "1");
  const keyId = await retireFirst(test, "log");
  destination.fault = () => null;
  await caughtUp(test);
  await examineOnly(destination.objects);
  await test.node.keys.pruneBackup(Number.MAX_SAFE_INTEGER);
  expect(await holders(test, keyId)).toEqual([]);
});
