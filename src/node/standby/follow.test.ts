// Goal: a standby follows whatever happens to its primary, says so if it cannot, and never gives up
// a usable state before it has a newer one.
// @module-tag virtual-time
import { describe, expect, test } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { parseSlots } from "../../base/slots.ts";
import { OwnSide } from "../../cluster/groups/slots/group-side.ts";
import { leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import { controlTables, keyringKey } from "../../control/records.ts";
import { certified, erase, eraseNow, untilState } from "../../key-management/testing/erasing.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { standbyPages } from "../../servers/admin/standby-pages.ts";
import { BackupRig, replicaOf, shipped } from "../restore/testing/rig.ts";
import { fresh } from "../testing/harness.ts";
import type { StandbyStatus } from "./follow.ts";
import { count, counter, loseHead, SecondSite, twoSites } from "./testing/site.ts";

const slow = { tags: "slow" } as const;

test("a standby follows rotations and pruning, and resumes, without another base", async () => {
  const { node, site } = await twoSites();
  for (const purpose of ["storage", "log"] as const) await node.node.rotate(purpose);
  await count(node, 3);
  await site.stop();
  const { backup } = replicaOf(node);
  await backup?.takeBase();
  const beforeMs = Date.now();
  await count(node, 2);
  await site.start().reach(node);
  await backup?.prune(beforeMs);
  await count(node);
  await site.stop();
  await site.start().reach(node);
  expect(site.copy).toBe(1);
  await site.takeOverFrom(node);
});

describe("the primary's history", slow, () => {
  test("a standby follows a cluster across failovers", async () => {
    const objects = new MemoryObjects();
    const rig = new BackupRig(objects);
    const cluster = new TestCluster();
    const start = (name: string) => cluster.open(name, rig.options, rig.deps);
    let leader = await start("a");
    const site = new SecondSite(objects.objects).start();
    for (const name of ["b", "a", "b"]) {
      const next = await start(name);
      await leader.node.rotate("storage");
      await site.reach(leader);
      await leader.run("incr", "n");
      await cluster.kill(leader);
      leader = await leaderOf([next]);
    }
    await site.reach(leader);
    expect(site.copy).toBe(1);
    await site.takeOverFrom(leader);
  });

  test("a standby of an older version waits at a raised level until it is upgraded", async () => {
    const build = { ...thisBuild, initialLevel: 1 };
    const { node, site } = await twoSites(undefined, {}, { build });
    await site.stop();
    site.deps = { build: { ...build, levelMax: 2 } };
    site.start();
    for (let level = 2; level <= thisBuild.levelMax; level++) {
      await node.node.keys.raiseLevel(fresh(), level);
      await count(node);
    }
    await site.until(({ problem }) => /FEATURE/.test(`${problem?.code}`));
    await site.stop();
    site.deps = {};
    await site.start().reach(node);
    expect(site.copy).toBe(1);
    await site.takeOverFrom(node);
  });

  test("a standby replaces its copy if an entry that it has applied is skipped", async () => {
    const unflushed = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };
    const { objects, disk, node, site } = await twoSites(undefined, unflushed);
    await node.run("incrby", "n", "100");
    const skipEntry = node.node.status().appliedIndex;
    await site.reach(node);
    const killed = disk.fork({ kind: "kept" });
    objects.fault = () => "down";
    await node.node.close();
    const again = await new BackupRig(new MemoryObjects(objects.objects)).open(killed, {
      skipEntry,
    });
    await site.reach(again);
    expect([await counter(again), site.copy]).toEqual([1, 2]);
    await site.takeOverFrom(again);
  });

  test.for([true, false])("a KEK is replaced (the standby knew the new one: %s)", async (knows) => {
    const { rig, disk, node: first, site } = await twoSites();
    await Promise.all([first.node.close(), site.stop()]);
    rig.keks = ["test:a", "test:b"];
    if (knows) site.rig.keks = rig.keks;
    const node = await rig.open(disk);
    await shipped(node);
    await node.node.keys.replaceKek(fresh(), "test:a", "test:b");
    await count(node);
    await (knows ? site.start().reach(node) : site.start().untilProblem("KEK_WRONG"));
    await site.stop();
    site.rig.keks = ["test:b"];
    await site.start().reach(node);
    expect(site.copy).toBe(knows ? 1 : 2);
    await site.stop();
    expect([...site.disk.contents()].filter(([, bytes]) => bytes.includes("test:a"))).toEqual([]);
    await site.takeOverFrom(node);
  });

  test("a standby follows erasures, and the certificate says that it was not checked", async () => {
    const { node, site } = await twoSites();
    await node.run("mset", "a:1", "v", "b:1", "v");
    await untilState(node, await erase(node, "a:"), "expiring");
    await site.reach(node);
    expect(site.copy).toBe(1);
    expect(await certified(node, await eraseNow(node, "b:"))).toContain("standbys");
    await site.reach(node);
    await site.takeOverFrom(node);
  });

  test.for(["retire", "remove", "erase"])(
    "%s leaves no trace between live records",
    async (what) => {
      const { node, site } = await twoSites(undefined, { keks: ["test:a", "test:b"] });
      const { control, erasures } = replicaOf(node);
      const write = async (prefix: string) => {
        for (let n = 0; n < 20; n++)
          await node.run("mset", `${prefix}${n}`, "v".repeat(20_000), `gone:${n}`, "v");
      };
      await site.stop();
      await write("a");
      const id = control.active("log")?.id ?? 0;
      await node.node.rotate("log");
      await write("b");
      await site.start().reach(node);
      // Segments with dead records are rewritten first, while their tombstones are still needed.
      for (let n = 0; n < 20; n++) {
        await node.exec(
          ["del", `gone:${n}`],
          ["mset", `c${n}`, "v".repeat(20_000), "hot", "v".repeat(9000)],
        );
        await site.reach(node);
      }
      if (what === "retire") await node.node.keys.retire(fresh(), id);
      if (what === "remove") await node.node.keys.removeKek(fresh(), "test:b");
      if (what === "erase") await untilState(node, await erase(node, "gone:"), "expiring");
      await site.reach(node);
      const { compactor } = site.replica.store;
      expect(
        compactor.olderControls([{ table: controlTables.keyring, key: keyringKey(id) }]),
      ).toEqual([]);
      expect(await compactor.clearTombstones(BigInt(erasures.get("cycle")?.commitTs ?? 0))).toBe(0);
      await Promise.all([node.node.close(), site.stop()]);
    },
  );

  test("a standby stops before slots leave, and a new one is refused", async () => {
    const objects = new MemoryObjects();
    const rig = new BackupRig(objects);
    const node = await new TestCluster().open("a", rig.options, rig.deps);
    const site = new SecondSite(objects.objects).start();
    await count(node);
    await site.reach(node);
    const side = new OwnSide(replicaOf(node));
    await side.change([{ name: "out", from: "", to: "1 copying 1 0-9000" }]);
    await side.change([(await side.state()).setOwned(parseSlots("9001-16383"))]);
    await replicaOf(node).backup?.takeBase();
    await site.untilProblem("STANDBY_SEVERAL_GROUPS");
    await expect(new SecondSite(objects.objects).start().ended).rejects.toThrow("SEVERAL_GROUPS");
    await node.node.close();
    await expect(site.promote()).rejects.toThrow(/SEVERAL_GROUPS.*older-state/);
    await site.promote("older-state");
    expect(await site.serving(counter)).toBe(1);
  });
});

describe("the destination", slow, () => {
  test.for([1, 2, 3])("objects may arrive late and in any order (seed %i)", async (seed) => {
    const draw = chooser(seed);
    const objects = new MemoryObjects();
    const replicated = new Map<string, Buffer>();
    objects.fault = (call, name) => {
      const deliver = (bytes = objects.objects.get(name)) => bytes && replicated.set(name, bytes);
      if (call === "create") setTimeout(deliver, 10 + draw() * 9000);
      return null;
    };
    const node = await new BackupRig(objects).open(new MemoryDisk(), { backupIntervalMs: 700 });
    const site = new SecondSite(replicated).start();
    for (let round = 0; round < 8; round++) {
      await count(node, 6);
      await (round % 2 === 0 ? node.node.rotate("log") : replicaOf(node).backup?.takeBase());
    }
    expect(site.status.index).toBeGreaterThan(20);
    await node.run("mset", ...["a", "b"].flatMap((key) => [key, Buffer.alloc(600_000, key)]));
    await site.reach(node);
    expect(site.copy).toBe(1);
    await site.promote("live-primary", "older-state");
    expect(await site.serving(counter)).toBe(48);
    await node.node.close();
  });

  test("a new standby waits for the key object of its own KEK", async () => {
    const objects = new MemoryObjects();
    const node = await new BackupRig(objects).open(new MemoryDisk(), {
      keks: ["test:a", "test:b"],
    });
    await count(node);
    const late = [...objects.objects].filter(
      ([name, bytes]) => name.includes("/keys/") && bytes.includes("test:a"),
    );
    for (const [name] of late) objects.objects.delete(name);
    const site = new SecondSite(objects.objects).start();
    await Promise.race([site.ended, pause(120_000)]);
    expect(site.status.problem?.explain()).toMatch(/KEK_WRONG.*replication/);
    for (const [name, bytes] of late) objects.objects.set(name, bytes);
    await site.reach(node);
    await site.takeOverFrom(node);
  });

  test("a record that never arrives is reported, and bypassed with the next base", async () => {
    const { objects, node, site } = await twoSites();
    await site.stop();
    await count(node);
    loseHead(objects);
    await replicaOf(node).backup?.takeBase();
    await site.start().untilProblem("BACKUP_OBJECT_MISSING");
    await pause(30_000);
    expect(site.copy).toBe(1);
    await site.reach(node);
    await site.takeOverFrom(node);
  });

  test.for(["gap", "pruning"])(
    "the old state lasts until there is a newer one (%s)",
    async (how) => {
      const { rig, disk, node: first, site } = await twoSites();
      await Promise.all([first.node.close(), site.stop()]);
      const other = await (how === "gap" ? rig.openAlone(disk) : rig.open(disk));
      await other.run("incr", "n");
      await certified(other, await eraseNow(other));
      await other.node.close();
      const node = await rig.open(disk);
      await shipped(node);
      site.objects.fault = (_, name) => (name.includes("/data/") ? "down" : null);
      await site.start().untilProblem("DESTINATION_UNREACHABLE");
      const isolated = new SecondSite(new Map());
      isolated.disk = site.disk.fork({ kind: "dropped" });
      await isolated.promote("no-backup");
      expect(await isolated.serving(counter)).toBe(1);
      site.objects.fault = () => null;
      await site.reach(node);
      expect(site.disk.list("/data")).toEqual(["lock", "restoring", "standby"]);
      expect(site.disk.list("/data/standby")).toEqual(["2"]);
      await site.takeOverFrom(node);
    },
  );

  test.each([
    ["no clients", "0"],
    ["a waiting worker", "0.2"],
  ])("a primary with %s causes no lag, but a silent one does", async (_, seconds) => {
    const { objects, node, site } = await twoSites();
    await pause(2000);
    for (let turn = 0; turn < 300; turn++) {
      await (seconds === "0" ? pause(200) : node.run("brpop", "jobs", seconds));
      expect(site.status.lagMs).toBeLessThan(1000);
    }
    objects.fault = () => "down";
    await site.until(({ lagMs = 0 }) => lagMs > 30_000);
    await Promise.all([node.node.close(), site.stop()]);
  });

  test("a standby changes its timeline only when the operator says so", async () => {
    const { objects, rig, node, site } = await twoSites();
    const other = await rig.open(await rig.restore());
    await count(other, 2);
    await pause(30_000);
    expect(site.status.problem).toBeNull();
    await expect(new SecondSite(objects.objects).start().ended).rejects.toThrow("TIMELINE_NEEDED");
    await node.node.close();
    await site.untilProblem("STANDBY_NEWER_TIMELINE");
    await expect(site.promote()).rejects.toThrow("STANDBY_NEWER_TIMELINE");
    site.request = { timeline: other.node.status().backup?.timeline };
    await site.start().reach(other);
    await site.takeOverFrom(other);
  });

  test("another database never replaces the copy", async () => {
    const one = await twoSites();
    const other = await twoSites();
    await Promise.all([one.site.stop(), other.site.stop()]);
    const { site } = other;
    site.request = { timeline: site.status.timeline };
    site.disk = one.site.disk;
    await expect(site.start().ended).rejects.toThrow("STANDBY_OTHER_DATABASE");
    await other.node.node.close();
    await one.site.takeOverFrom(one.node);
  });
});

describe("the standby's disk", slow, () => {
  test.for([".segment", "MANIFEST", "keys.json"])("a corrupted %s is replaced", async (ending) => {
    const { node, site } = await twoSites();
    await node.run("set", "large", "v".repeat(30_000));
    await site.reach(node);
    await site.stop();
    const files = [...site.disk.contents()].filter(
      ([path]) => /store|encr/.test(path) && path.endsWith(ending),
    );
    const [[path, bytes]] = files.sort(([, one], [, other]) => other.length - one.length);
    site.disk.rot(path, bytes.length >> 1);
    site.start();
    await pause(30_000);
    await until(() => site.copy === 2);
    await site.takeOverFrom(node);
  });

  test("a standby reports its free disk space like a node", async () => {
    const { node, site } = await twoSites();
    const metrics = async () =>
      (await standbyPages(site.status as StandbyStatus)["/metrics"]()).text;
    site.disk.freeBytes = () => 12_345_678;
    await pause(10_000);
    expect(await metrics()).toMatch(/^strongroom_disk_free_bytes 1\d{7}$/m);
    expect(await metrics()).toMatch(/^strongroom_disk_reserve_bytes [1-9]/m);
    await site.takeOverFrom(node);
  });

  test("a full disk is reported, and the standby continues when there is space", async () => {
    const { node, site } = await twoSites();
    let isFull = true;
    site.disk.fail("write", "ENOSPC", Infinity, () => isFull);
    await count(node);
    await site.untilProblem("RESTORE_WRITE_FAILED");
    isFull = false;
    await count(node);
    await site.reach(node);
    expect(site.copy).toBe(1);
    await site.takeOverFrom(node);
  });
});
