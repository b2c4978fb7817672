// Goal: a promotion loses nothing without the operator's consent, and neither a refusal nor a power
// failure harms the standby.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { recover, TestCluster } from "../../cluster/testing/nodes.ts";
import { TestKek } from "../../control/testing/world.ts";
import {
  certified,
  erase,
  eraseNow,
  shiftedClock,
  untilState,
} from "../../key-management/testing/erasing.ts";
import { throwBug } from "../../platform/testing/bug.ts";
import { checkPowerCuts } from "../../platform/testing/durability.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { sized } from "../../platform/testing/sized.ts";
import { pause } from "../../platform/testing/wait.ts";
import { configSet } from "../../stored-settings/testing/starts.ts";
import { NewDirectory, removeTree } from "../restore/new-directory.ts";
import { addTimelines, limitUnwraps } from "../restore/testing/rate-limit.ts";
import { BackupRig, replicaOf, shipped } from "../restore/testing/rig.ts";
import { fresh, openTestNode } from "../testing/harness.ts";
import { poisonAppend, poisonKey } from "../testing/poison.ts";
import { StandbyDirectory } from "./directory.ts";
import { count, counter, loseHead, SecondSite, twoSites } from "./testing/site.ts";

test("a promotion is refused while the primary writes, even if it is idle", async () => {
  const { node, site } = await twoSites();
  await pause(60_000);
  await expect(site.promote()).rejects.toThrow("--accept live-primary");
  await count(node);
  await site.start().reach(node);
  await site.promote("live-primary");
  expect(await site.serving(counter)).toBe(2);
  await node.node.close();
});

test("a promotion does not wait if the standby has seen the primary fall silent", async () => {
  const { objects, rig, node, site } = await twoSites();
  const writtenMs = Date.now();
  await count(node);
  await pause(5000);
  objects.fault = () => "down";
  await node.node.close();
  await pause(15_000);
  const beganMs = Date.now();
  const { timeline, index, timeMs, lastWriteMs } = await site.promote();
  expect(Date.now() - beganMs).toBeLessThan(2000);
  expect(Math.abs(lastWriteMs - writtenMs)).toBeLessThan(50);
  expect(timeMs).toBeGreaterThan(writtenMs + 1000);
  objects.fault = () => null;
  const promoted = await rig.open(site.disk);
  await shipped(promoted);
  expect(promoted.node.status().backup?.timeline).not.toBe(timeline);
  for (const purpose of ["storage", "log", "peer"] as const)
    expect(replicaOf(promoted).control.active(purpose)?.created).toBeGreaterThan(index);
  await promoted.node.close();
});

test("a primary that is forced to return after a promotion keeps its data and backup", async () => {
  const { objects, rig, disk, node, site } = await twoSites();
  objects.fault = () => "down";
  await node.run("incr", "n");
  await site.promote();
  await node.node.close();
  objects.fault = () => null;
  const promoted = await rig.open(site.disk);
  await count(promoted, 3);
  await expect(rig.open(disk)).rejects.toThrow("BACKUP_REPLACED");
  const returned = await rig.open(disk, { backupNewTimeline: true });
  await count(returned);
  await count(promoted);
  const sites = [returned, promoted];
  expect(await Promise.all(sites.map(counter))).toEqual([3, 5]);
  for (const [n, { node }] of sites.entries()) {
    const timelines = [`${node.status().backup?.timeline}`];
    await node.close();
    expect(await rig.restored({ timelines }, counter)).toBe([3, 5][n]);
  }
});

test("an older state needs consent, and does not undo a later erasure", async () => {
  const { objects, node, site } = await twoSites();
  await node.run("set", "tenant:1", "v");
  await site.reach(node);
  await site.stop();
  await count(node);
  loseHead(objects);
  await untilState(node, await erase(node, "tenant:"), "expiring");
  await node.node.close();
  for (const name of objects.objects.keys())
    if (name.includes("/data/")) await objects.delete(name);
  await expect(site.promote()).rejects.toThrow(/last write is from .* --accept older-state/);
  await site.promote("older-state");
  expect(await site.serving(({ run }) => run("mget", "n", "tenant:1"))).toBe(
    "*2\r\n$1\r\n1\r\n$-1\r\n",
  );
});

test("an older state does not silently undo an erasure that is no longer listed", async () => {
  const { objects, node, site } = await twoSites();
  await node.run("set", "tenant:1", "v");
  await site.reach(node);
  await site.stop();
  await certified(node, await eraseNow(node, "tenant:"));
  await replicaOf(node).backup?.prune(Date.now());
  await node.node.close();
  for (const name of objects.objects.keys())
    if (name.includes("/data/")) await objects.delete(name);
  await expect(site.promote("older-state")).rejects.toThrow("--accept unknown-erasures");
  await site.promote("older-state", "unknown-erasures");
});

test("a deleted timeline does not hide its successor from a promotion", async () => {
  const { objects, rig, node, site } = await twoSites();
  await Promise.all([node.node.close(), site.stop()]);
  const successor = await rig.open(await rig.restore());
  await count(successor);
  for (const { name } of await objects.list(`0/${site.status.timeline}/`))
    await objects.delete(name);
  await expect(site.promote("no-backup")).rejects.toThrow("STANDBY_NEWER_TIMELINE");
  site.request = { timeline: successor.node.status().backup?.timeline };
  await site.takeOverFrom(successor);
});

test("a standby whose destination is lost can still become a cluster", async () => {
  const { rig, node, site } = await twoSites();
  await node.node.close();
  site.objects.fault = () => "down";
  site.request = { cluster: true, nodeId: "b" };
  await expect(site.promote()).rejects.toThrow("--accept no-backup");
  await site.promote("no-backup");
  const cluster = new TestCluster();
  cluster.disks.set("b", site.disk);
  const member = await cluster.start("b", rig.options, rig.deps);
  await recover(member, { nodes: 1 });
  expect(await counter(member)).toBe(1);
  await member.node.close();
});

test("no other command uses the directory of a standby, nor it that of a node", async () => {
  const { objects, rig, disk, node, site } = await twoSites();
  const other = new SecondSite(objects.objects);
  await expect(other.promote()).rejects.toThrow("STANDBY_NOT_FOUND");
  other.disk = site.disk;
  await expect(other.promote()).rejects.toThrow("STANDBY_RUNNING");
  await site.stop();
  await expect(rig.restore({}, site.disk)).rejects.toThrow("STANDBY_NOT_PROMOTED");
  await expect(rig.openAlone(site.disk)).rejects.toThrow("STANDBY_NOT_PROMOTED");
  await site.takeOverFrom(node);
  for (other.disk of [disk, site.disk])
    await expect(other.start().ended).rejects.toThrow("RESTORE_TARGET_NOT_EMPTY");
});

test("an unencrypted database in the place of the copy is not promoted", async () => {
  const { node, site } = await twoSites();
  await Promise.all([node.node.close(), site.stop()]);
  const dataDir = "/data/standby/1";
  removeTree(site.disk, dataDir);
  const planted = await openTestNode(site.disk, { dataDir, encryption: "off", keks: [] });
  await planted.node.close();
  site.objects.fault = () => "down";
  await expect(site.promote("no-backup")).rejects.toThrow("SIDECAR_TAMPERED");
});

test("a flipped bit in the marker does not delete the copy", async () => {
  const { node, site } = await twoSites();
  await Promise.all([node.node.close(), site.stop()]);
  const marker = `${site.disk.readFile("/data/restoring")}`;
  site.disk.replaceFile("/data/restoring", Buffer.from(marker.replace('"copy":1', '"copy":3')));
  await expect(site.promote("no-backup")).rejects.toThrow("is corrupted");
  expect(site.disk.list("/data/standby")).toEqual(["1"]);
});

test("an emptied marker does not delete the copy, and can be written again", async () => {
  const { node, site } = await twoSites();
  const { timeline } = site.status;
  await Promise.all([node.node.close(), site.stop()]);
  site.disk.replaceFile("/data/restoring", Buffer.alloc(0));
  site.objects.objects.clear();
  expect(() => new StandbyDirectory(site.disk, "/data")).toThrow("is corrupted");
  expect(() => new NewDirectory(site.disk, "/data")).toThrow("STANDBY_NOT_PROMOTED");
  const database = replicaOf(node).node.keeper.document.cluster.toString("hex");
  const marker = { copy: 1, group: 0, timeline, database, wasCluster: false };
  site.disk.replaceFile("/data/restoring", Buffer.from(JSON.stringify(marker)));
  await site.promote("no-backup");
  expect(await site.serving(counter)).toBe(1);
});

/** Selects the operations on the marker, and a sample of the others. */
function sample(every: number) {
  let seen = 0;
  return (_: string, path: string) => path === "/data/restoring" || ++seen % sized(every, 1) === 0;
}

test.for(["follows", "starts again"])("the power fails while a standby %s", async (how) => {
  const { objects, node, site } = await twoSites();
  await site.stop();
  await count(node);
  await untilState(node, await erase(node, "tenant:"), "expiring");
  if (how === "starts again") await replicaOf(node).backup?.prune(Date.now());
  await count(node);
  await checkPowerCuts({
    disk: site.disk,
    at: sample(23),
    async run(disk) {
      site.disk = disk;
      await site.start().reach(node);
      await Promise.all([node.node.close(), site.stop()]);
    },
    async check(found) {
      const isolated = new SecondSite(new Map());
      isolated.disk = found.fork({ kind: "kept" });
      await isolated.promote("no-backup");
      expect([1, 2, 3]).toContain(await isolated.serving(counter));
      const resumed = new SecondSite(objects.objects);
      resumed.disk = found;
      await resumed.promote();
      expect(await resumed.serving(counter)).toBe(3);
      if (how === "follows") expect(resumed.rig.warnings.join()).not.toContain("starting again");
    },
  });
});

test("a standby that crashes under load lacks only its last five seconds", async () => {
  const { node, site } = await twoSites();
  await site.stop();
  // The default interval of flushes, instead of that of the tests.
  Object.assign(site.request, { flushIntervalMs: undefined });
  site.start();
  for (let second = 1; second <= 20; second++) await Promise.all([count(node), pause(1000)]);
  await site.reach(node);
  const isolated = new SecondSite(new Map());
  isolated.disk = site.disk.fork({ kind: "dropped" });
  await Promise.all([node.node.close(), site.stop()]);
  await isolated.promote("no-backup");
  expect(await isolated.serving(counter)).toBeGreaterThanOrEqual(21 - 5);
});

test("after a power failure, a promotion is complete or can be repeated", async () => {
  const { node, site } = await twoSites();
  await node.node.close();
  await site.stop();
  site.objects.fault = () => "down";
  const promote = (disk: MemoryDisk) => Object.assign(site, { disk }).promote("no-backup");
  await checkPowerCuts({
    disk: site.disk,
    at: sample(15),
    run: promote,
    async check(found, { isDone }) {
      site.disk = found;
      if (!isDone && found.status("/data/restoring") !== null) await promote(found);
      expect(found.list("/data")).not.toContain("standby");
      expect(await site.serving(counter)).toBe(1);
    },
  });
});

test.for([false, true])(
  "a removed KEK is not brought back (it was the only one: %s)",
  async (isOnly) => {
    const keks = ["test:a", "test:b"];
    const { objects, node, site } = await twoSites(undefined, { keks });
    await site.stop();
    // The deletion of the old backup keys has not been replicated yet.
    const before = [...objects.objects];
    await node.node.keys.removeKek(fresh(), "test:a");
    await count(node);
    await node.node.close();
    for (const [name, bytes] of before) objects.objects.set(name, bytes);
    if (isOnly) {
      await site.start().untilProblem("KEK_WRONG");
      await pause(2000);
      await expect(site.promote()).rejects.toThrow("configure a current KEK");
      await site.promote("no-backup");
    } else {
      site.rig.keks = keks;
      await expect(site.promote()).rejects.toThrow("STANDBY_KEK_REMOVED");
      site.rig.keks = ["test:b", "test:c"];
      await site.promote();
    }
    expect(await site.serving(counter)).toBe(isOnly ? 1 : 2);
  },
);

test("lost records do not matter if the standby lacks none of their entries", async () => {
  const { objects, node, site } = await twoSites();
  await count(node);
  await site.reach(node);
  await site.stop();
  loseHead(objects);
  await pause(5000);
  loseHead(objects);
  await count(node, 2);
  await site.takeOverFrom(node);
});

test("a primary that is rolled back with its backup does not look followed", async () => {
  const { objects, disk, node, site } = await twoSites();
  const oldDisk = disk.fork({ kind: "kept" });
  const oldObjects = [...objects.objects];
  await count(node, 8);
  await site.reach(node);
  objects.fault = () => "down";
  await node.node.close();
  objects.objects.clear();
  for (const [name, bytes] of oldObjects) objects.objects.set(name, bytes);
  const again = await new BackupRig(new MemoryObjects(objects.objects)).open(oldDisk);
  await site.until(({ lagMs = 0 }) => lagMs > 30_000);
  await expect(site.promote("live-primary")).rejects.toThrow(/STANDBY_AHEAD.*older-state/);
  site.start();
  await count(again, 10);
  await site.reach(again);
  await site.takeOverFrom(again);
});

test("a failed change to another timeline keeps the copy", async () => {
  const { objects, rig, node, site } = await twoSites();
  const other = await rig.open(await rig.restore());
  const { timeline = "" } = other.node.status().backup ?? {};
  await count(other);
  await other.run("mset", ...["a", "b"].flatMap((key) => [key, Buffer.alloc(600_000, key)]));
  await Promise.all([other.node.close(), site.stop()]);
  for (const { name } of await objects.list(`0/${timeline}/entries/`)) await objects.delete(name);
  site.request = { timeline };
  await expect(site.promote()).rejects.toThrow("BACKUP_OBJECT_MISSING");
  expect(site.copy).toBe(1);
  await node.node.close();
});

test("the writes before an entry that fails on the standby are kept", async () => {
  const { node, site } = await twoSites();
  await site.stop();
  await Promise.all([node.run("incr", "n"), pause(100)]);
  await node.run("append", poisonKey, "x");
  await node.node.close();
  using _ = poisonAppend(() => throwBug("poison"));
  await expect(site.promote()).rejects.toThrow(/entry \d+: a bug.*older-state/);
  await site.promote("older-state");
  expect(await site.serving(counter)).toBe(2);
});

test("a base backup that does not fit is not downloaded", async () => {
  const { node, site } = await twoSites();
  await site.stop();
  await count(node);
  await replicaOf(node).backup?.prune(Date.now());
  await node.node.close();
  using _ = vi.spyOn(site.disk, "freeBytes").mockReturnValue(100);
  await site.start().untilProblem("RESTORE_WRITE_FAILED");
  expect(site.disk.list("/data/downloaded")).toEqual([]);
  await expect(site.promote()).rejects.toThrow(/ENOSPC.*older-state/);
  await site.promote("older-state", "unknown-erasures");
});

test("a clock that may be ahead expires no key without its own consent", async () => {
  const { node, site } = await twoSites();
  const { shift, clock } = shiftedClock();
  await node.run("expire", "n", "3000");
  await Promise.all([node.node.close(), site.stop()]);
  site.deps = { clock };
  for (shift.ms of [2 * 3_600_000, 365 * 86_400_000])
    await expect(site.promote("older-state")).rejects.toThrow("--accept clock");
  const confirmed = Object.assign(new SecondSite(site.objects.objects), { deps: site.deps });
  confirmed.disk = site.disk.fork({ kind: "kept" });
  expect((await confirmed.promote("clock")).keys).toBe(0);
  shift.ms = 0;
  await site.promote();
  expect(await site.serving(counter)).toBe(1);
});

test.for(["readable", "lost"])(
  "a long outage that the standby has timed is not taken for a wrong clock: %s backup",
  async (backup) => {
    const { node, site } = await twoSites();
    const { shift, clock } = shiftedClock();
    await Promise.all([node.node.close(), site.stop()]);
    site.deps = { clock };
    for (const days of [3, 6]) {
      await site.start().until(({ isStarting }) => isStarting === false);
      if (backup === "lost") site.objects.fault = () => "down";
      shift.ms = days * 86_400_000;
      await site.stop();
    }
    shift.ms += 2 * 3_600_000;
    await expect(site.promote("no-backup")).rejects.toThrow("--accept clock");
    shift.ms -= 2 * 3_600_000;
    await site.promote("no-backup");
  },
);

test("a promotion that was interrupted long ago is not finished without consent", async () => {
  const { node, site } = await twoSites();
  const { shift, clock } = shiftedClock();
  await site.stop();
  site.deps = { clock };
  const finishing = vi.spyOn(StandbyDirectory.prototype, "finishPromotion");
  finishing.mockImplementationOnce(() => throwBug("killed"));
  await expect(site.promote("live-primary")).rejects.toThrow();
  finishing.mockRestore();
  await count(node);
  await node.node.close();
  shift.ms = 7 * 86_400_000;
  await expect(site.promote()).rejects.toThrow(/interrupted.*--accept older-state/);
  await site.promote("older-state");
});

test("a backup that rejects this machine's clock does not count as lost", async () => {
  const { node, site } = await twoSites();
  await node.node.close();
  await site.stop();
  site.objects.fault = () => {
    throw new StrongroomError("DESTINATION_REFUSED", "", { facts: { rejectsClock: true } });
  };
  await expect(site.promote("no-backup")).rejects.toThrow("DESTINATION_REFUSED");
});

test.for(["allkeys-lru", "noeviction"])(
  "a standby that is too small evicts no key without consent: %s",
  async (policy) => {
    const { rig, node, site } = await twoSites();
    await configSet(node, "maxmemory", String(1 << 30));
    await configSet(node, "maxmemory-policy", policy);
    await node.run("mset", ...Array.from({ length: 16_000 }, (_, n) => [`k${n}`, "v"]).flat());
    await site.reach(node);
    await node.node.close();
    site.request = { indexBytesMax: 1 << 20 };
    if (policy !== "noeviction") {
      await expect(site.promote()).rejects.toThrow("--accept evictions");
      await rig.restore(site.request);
      expect(rig.warnings.join()).toContain("evict the rest");
      site.request = { indexBytesMax: 1.25 * (1 << 20) };
    }
    expect((await site.promote()).keys).toBe(16_001);
    expect(site.rig.warnings.join().includes("refuse new keys")).toBe(policy === "noeviction");
  },
);

test("a site that is lost under load leaves whole transactions and scripts", async () => {
  const { objects, node, site } = await twoSites();
  await site.stop();
  const script = "redis.call('incr', 'n') redis.call('incr', 'twin')";
  let remains = new Map<string, Buffer>();
  for (let round = 0; round < 40; round++) {
    await node.exec(["incr", "n"], ["incr", "twin"]);
    await node.run("eval", script, "0");
    await pause(100);
    if (round === 30) remains = new Map(objects.objects);
  }
  const survivor = new SecondSite(remains);
  survivor.disk = site.disk;
  await survivor.promote();
  const [n, twin] = await survivor.serving(async (promoted) => [
    await counter(promoted),
    await promoted.run("incrby", "twin", "1"),
  ]);
  expect(twin).toBe(`:${n}\r\n`);
  expect(n).toBeGreaterThan(40);
  expect(n).toBeLessThan(await counter(node));
});

test("a promotion succeeds with more keys than a key service's rate limit allows", async () => {
  const { node, site } = await twoSites();
  for (let n = 0; n < 10; n++) await node.node.rotate("log");
  await site.reach(node);
  await node.node.close();
  const { unwrap } = TestKek.prototype;
  using spy = vi.spyOn(TestKek.prototype, "unwrap");
  spy.mockImplementation(async function (this: TestKek, ...all) {
    if (spy.mock.calls.length % 10 === 0) throw new StrongroomError("KEK_UNAVAILABLE");
    return unwrap.apply(this, all);
  });
  site.rig.retryMs = 10_000;
  await site.promote();
  expect(await site.serving(counter)).toBe(1);
});

test("a promotion reads more timelines than a key service's rate limit allows", async () => {
  const { rig, node, site } = await twoSites();
  await addTimelines(rig, 4);
  await count(node);
  await node.node.close();
  await site.stop();
  using _limit = limitUnwraps(5);
  site.rig.retryMs = 60_000;
  await site.promote();
  expect(await site.serving(counter)).toBe(2);
});

test("an older state does not bring back a KEK that was removed after it", async () => {
  const keks = ["test:a", "test:b"];
  const { objects, node, site } = await twoSites(undefined, { keks });
  await site.stop();
  await count(node);
  loseHead(objects);
  await replicaOf(node).backup?.takeBase();
  await node.node.keys.removeKek(fresh(), "test:b");
  await node.node.close();
  for (const name of objects.objects.keys())
    if (name.includes("/data/")) await objects.delete(name);
  site.rig.keks = keks;
  await expect(site.promote("older-state")).rejects.toThrow("STANDBY_KEK_REMOVED");
  site.rig.keks = ["test:a"];
  await site.promote("older-state");
});

test("a promotion needs no KEK for the timeline from which its primary was restored", async () => {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const original = await rig.open(new MemoryDisk());
  await count(original);
  await original.node.close();
  rig.keks = ["test:a", "test:b"];
  const node = await rig.open(await rig.restore());
  await count(node);
  const site = new SecondSite(objects.objects);
  site.rig.keks = ["test:b"];
  site.request = { timeline: node.node.status().backup?.timeline };
  await site.start().reach(node);
  await site.takeOverFrom(node);
  expect(site.rig.warnings.join()).toContain("no given KEK opens timeline");
});

test("a promotion says that it lacks the KEK of a timeline that may be a successor", async () => {
  const { objects, node, site } = await twoSites(undefined, { keks: ["test:a", "test:b"] });
  await node.node.close();
  const elsewhere = Object.assign(new BackupRig(objects), { keks: ["test:b"] });
  const successor = await elsewhere.open(await elsewhere.restore());
  await count(successor);
  const ignore = [`${successor.node.status().backup?.timeline}`];
  await successor.node.close();
  await expect(site.promote()).rejects.toThrow(`TIMELINE_NEEDS_KEK] timeline ${ignore[0]}`);
  site.request = { foreignErasures: { apply: [], ignore } };
  await site.promote();
});
