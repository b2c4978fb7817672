// Goal: a restore gives the wanted state or a clear refusal, and never a directory that is only
// partly restored.
// @module-tag virtual-time
// @module-tag slow

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { parseExpectedHead } from "../../backup/read/expected-head.ts";
import { type Finding, findCommands, loggedCommands } from "../../backup/read/find.ts";
import { hashOf, recover, TestCluster } from "../../cluster/testing/nodes.ts";
import { recordName } from "../../formats/backup/names.ts";
import { erase, untilState } from "../../key-management/testing/erasing.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { sized } from "../../platform/testing/sized.ts";
import { until } from "../../platform/testing/wait.ts";
import { createAged } from "../testing/aged.ts";
import type { TestNode } from "../testing/harness.ts";
import { smallOptions } from "../testing/harness.ts";
import { drill } from "./drill.ts";
import { restoreSuite } from "./suite.ts";
import { atIndex, atTime, BackupRig, replicaOf, shipped } from "./testing/rig.ts";

const root = mkdtempSync(join(tmpdir(), "strongroom-"));
afterAll(() => rmSync(root, { recursive: true }));
let made = 0;
describe("restores", { tags: ["slow", "real-time"] }, () => {
  restoreSuite("directory", () => openObjectStore(join(root, `${made++}`)));
});

const counter = (node: TestNode): Promise<string> => node.run("incrby", "n", "0");

/** A node whose clock is a month behind, and that the test advances. */
async function started() {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const disk = new MemoryDisk();
  const time = { nowMs: Date.now() - 30 * 86_400_000 };
  const clock = { ...systemClock, nowMs: () => time.nowMs };
  const node = await rig.open(disk, {}, { clock });
  await shipped(node);
  /** Runs a command ten minutes later. Its entry may be a little later still. */
  const later = async (name: string, ...args: string[]) => {
    time.nowMs += 600_000;
    await node.run(name, ...args);
    return { timeMs: time.nowMs, index: node.node.status().appliedIndex };
  };
  return { objects, rig, disk, node, clock, later };
}

test("a restore to a time has the writes up to it, and accepts writes a month later", async () => {
  const { rig, node, later } = await started();
  const first = await later("incr", "n");
  const second = await later("incr", "n");
  await later("incr", "n");
  await node.node.close();
  expect(await rig.restored({ target: atTime(second.timeMs - 1) }, counter)).toBe(":1\r\n");
  expect(await rig.restored({ target: atTime(second.timeMs + 300_000) }, counter)).toBe(":2\r\n");
  const outside = [first.timeMs - 3_600_000, second.timeMs + 3_600_000].map(atTime);
  for (const target of [...outside, atIndex(0), atIndex(second.index + 100)])
    await expect(rig.restore({ target })).rejects.toThrow("BACKUP_TIME_UNAVAILABLE");
});

test("a client that was blocked at the time of the backup takes no element", {
  tags: "slow",
}, async () => {
  const { rig, node, later } = await started();
  void node.run("blpop", "queue", "0");
  const { index } = await later("incr", "n");
  await node.node.close();
  await rig.restored({ target: atIndex(index) }, async (restored) => {
    await restored.run("rpush", "queue", "job");
    expect(await restored.run("llen", "queue")).toBe(":1\r\n");
  });
});

test("a time in a gap is refused, and the times around it are restored", {
  tags: "slow",
}, async () => {
  const { objects, rig, node, later } = await started();
  const before = await later("incr", "n");
  await shipped(node);
  objects.fault = () => "down";
  const lost = await later("incr", "n");
  await node.node.close();
  objects.fault = () => null;
  const disk = replicaOf(node).node.disk as MemoryDisk;
  const clock = { ...systemClock, nowMs: () => lost.timeMs + 600_000 };
  // Without the backup, the node keeps no entries for it.
  const alone = await rig.openAlone(disk, { clock });
  await replicaOf(alone).flusher.flush();
  await replicaOf(alone).log.clear((lost.index + 1) as never);
  await alone.node.close();
  const again = await rig.open(disk, {}, { clock });
  await shipped(again);
  await again.node.close();
  await expect(rig.restore({ target: atTime(lost.timeMs) })).rejects.toThrow("TIME_UNAVAILABLE");
  expect(await rig.restored({ target: atIndex(before.index) }, counter)).toBe(":1\r\n");
  expect(await rig.restored({}, counter)).toBe(":2\r\n");
});

test("an entry that was skipped after the target is left out", async () => {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const disk = new MemoryDisk();
  const unflushed = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };
  const node = await rig.open(disk, unflushed);
  await shipped(node);
  await node.run("incrby", "n", "100");
  const skipEntry = node.node.status().appliedIndex;
  await node.run("incr", "n");
  await shipped(node);
  const killed = disk.fork({ kind: "kept" });
  const other = new BackupRig(new MemoryObjects(new Map(objects.objects)));
  await node.node.close();
  const again = await other.open(killed, { skipEntry });
  expect(await counter(again)).toBe(":1\r\n");
  await again.node.close();
  expect(await other.restored({ target: atIndex(skipEntry + 1) }, counter)).toBe(":1\r\n");
});

test("a restored node begins its own timeline, and a restore must then choose", async () => {
  const { rig, node, later } = await started();
  await later("incr", "n");
  const { timeline: first = "" } = node.node.status().backup ?? {};
  await node.node.close();
  const copy = await rig.open(await rig.restore());
  await copy.run("incr", "n");
  await shipped(copy);
  await copy.node.close();
  expect(copy.alarms.join()).not.toContain("timeline");
  await expect(rig.restore()).rejects.toThrow(/TIMELINE_NEEDED.*group 0 has \w{32}, \w{32}/);
  expect(await rig.restored({ timelines: [first] }, counter)).toBe(":1\r\n");
});

test("hidden newest records are noticed with the head from the audit log", async () => {
  const { objects, rig, node, later } = await started();
  await later("incr", "n");
  await shipped(node);
  const head = node.node.status().backup?.head ?? "";
  const expected = [parseExpectedHead(head)];
  await node.node.close();
  await rig.planned({ expected }, async () => {});
  for (const name of objects.objects.keys())
    if (Number(name.split("/log/")[1]) <= 0xffff_ffff - expected[0].number)
      objects.objects.delete(name);
  await expect(rig.restore({ expected })).rejects.toThrow("BACKUP_HEAD_HIDDEN");
});

test("with a corrupted head, only an earlier time is restored", async () => {
  const { objects, rig, node, later } = await started();
  const { index } = await later("incr", "n");
  await shipped(node);
  await later("incr", "n");
  await node.node.close();
  const [{ name }] = (await objects.list("")).filter((one) => one.name.includes("/log/"));
  objects.objects.set(name, Buffer.from("something else"));
  await expect(rig.restore()).rejects.toThrow(name);
  await expect(rig.restore({ target: atIndex(index) })).rejects.toThrow("unknown-erasures");
  rig.accepted = ["unknown-erasures"];
  expect(await rig.restored({ target: atIndex(index) }, counter)).toBe(":1\r\n");
});

test("a restore that is killed leaves nothing to start on, and can be repeated", async () => {
  const { rig, node, later } = await started();
  await later("incr", "n");
  await node.node.close();
  const crashes: MemoryDisk[] = [];
  const disk = new MemoryDisk();
  const syncDirectory = disk.syncDirectory.bind(disk);
  disk.syncDirectory = (path) => {
    syncDirectory(path);
    if (disk.list("/data").length > 1) crashes.push(disk.fork({ kind: "kept" }));
  };
  await rig.restore({}, disk);
  const unfinished = crashes.slice(0, -1);
  expect(unfinished.length).toBeGreaterThan(10);
  for (const crashed of unfinished)
    await expect(rig.openAlone(crashed)).rejects.toThrow("RESTORE_UNFINISHED");
  for (const crashed of unfinished.slice(-sized(1, 1000))) {
    const again = await rig.openAlone(await rig.restore({}, crashed));
    expect(await counter(again)).toBe(":1\r\n");
    await again.node.close();
  }
  await expect(rig.restore({}, disk)).rejects.toThrow("RESTORE_TARGET_NOT_EMPTY");
});

test("a restore that fails or is stopped removes its directory", async () => {
  const { objects, rig, node, later } = await started();
  await later("incr", "n");
  await node.node.close();
  const places = [/segment$/, /keys\.json/, /\.log/];
  for (const place of places) {
    const disk = new MemoryDisk();
    disk.fail("write", "ENOSPC", 1000, (path) => place.test(path));
    await expect(rig.restore({}, disk), `${place}`).rejects.toThrow(/RESTORE_WRITE_FAILED.*ENOSPC/);
    expect(disk.status("/data")).toBeNull();
  }
  const disk = new MemoryDisk();
  objects.fault = () => {
    if (disk.status("/data/store") !== null) rig.stop.abort();
    return null;
  };
  await expect(rig.restore({}, disk)).rejects.toThrow("RESTORE_INTERRUPTED");
  expect(disk.status("/data")).toBeNull();
});

test("a restore repeats a later erasure, and destroys the keys of the erased data", {
  tags: "slow",
}, async () => {
  const { rig, node, later } = await started();
  const { index } = await later("set", "t:1", "secret");
  const { storage, log } = node.node.status().active;
  await untilState(node, await erase(node, "t:"), "deleted", "erasing", "expiring");
  await node.node.close();
  await rig.restored({ target: atIndex(index) }, async (restored) => {
    expect(await restored.run("dbsize")).toBe(":0\r\n");
    const retired = restored.node.status().keys.filter(({ state }) => state === "retired");
    expect(retired.map(({ id }) => id)).toEqual(expect.arrayContaining([storage, log]));
  });
});

test("a restored database has new keys, and a drill leaves no trace", async () => {
  const { objects, rig, node, later } = await started();
  await later("incr", "n");
  const before = node.node.keys.keyring().active;
  await node.node.close();
  const after = await rig.restored({}, (restored) => restored.node.keys.keyring().active);
  for (const purpose of ["storage", "log", "peer"] as const)
    expect(after[purpose], purpose).toBeGreaterThan(before[purpose]);
  const stored = new Map(objects.objects);
  const disk = new MemoryDisk();
  disk.makeDirectory("/drills");
  const drilled = await rig.planned({}, (cuts, deps) =>
    drill({ ...smallOptions, cuts, workDir: "/drills" }, { ...deps, disk }),
  );
  expect(drilled.keys).toBe(1);
  expect([...disk.contents().keys()]).toEqual([]);
  expect(objects.objects).toEqual(stored);
});

test("a restore does not undo an erasure whose base is missing", { tags: "slow" }, async () => {
  const { objects, rig, node, later } = await started();
  const { index } = await later("set", "t:1", "secret");
  await untilState(node, await erase(node, "t:"), "expiring");
  await later("incr", "n");
  await shipped(node);
  await node.node.close();
  const name = await rig.planned({}, async ([{ overview }]) =>
    recordName(overview.reader.name, overview.head.content.base),
  );
  objects.objects.delete(name);
  await expect(rig.restore({ target: atIndex(index) })).rejects.toThrow("RESTORE_DIFFERS");
});

/** A backup whose newest base has several segments, and entries after it. */
async function withSegments() {
  const { objects, rig, node, later } = await started();
  for (let n = 0; n < 3; n++) {
    await later("incr", "n");
    await node.node.rotate("storage");
  }
  await replicaOf(node).backup?.takeBase();
  await later("incr", "n");
  await node.node.close();
  return { objects, rig };
}

test("a restore waits for minutes of outage, and says so", async () => {
  const { objects, rig } = await withSegments();
  let waitedMs = 0;
  rig.retryMs = 600_000;
  const delay = async (ms: number) => {
    waitedMs += ms;
  };
  rig.scheduler = { ...systemScheduler, delay };
  objects.fault = (_, name) => (name.includes("/data/") && waitedMs < 300_000 ? "down" : null);
  expect(await rig.restored({}, counter)).toBe(":4\r\n");
  expect(rig.warnings.join()).toMatch(/retrying for.*the outage is over/);
  objects.fault = () => "down";
  await expect(rig.restore()).rejects.toThrow("DESTINATION_UNREACHABLE");
});

test("after a longer outage, a repeated restore does not download its segments again", async () => {
  const { objects, rig } = await withSegments();
  const disk = new MemoryDisk();
  // The entries are read after the base.
  objects.fault = () => (disk.status("/data/store/MANIFEST") === null ? null : "down");
  await expect(rig.restore({}, disk)).rejects.toThrow("RESTORE_SUSPENDED");
  await expect(rig.openAlone(disk)).rejects.toThrow("RESTORE_UNFINISHED");
  const [short, ...others] = disk.list("/data/downloaded");
  expect(others.length).toBeGreaterThan(0);
  disk.replaceFile(`/data/downloaded/${short}`, Buffer.of(1));
  let parts = 0;
  objects.fault = (_, name) => {
    if (name.includes("/data/")) parts++;
    return null;
  };
  const node = await rig.openAlone(await rig.restore({}, disk));
  expect([parts, await counter(node)]).toEqual([1, ":4\r\n"]);
  expect(disk.status("/data/downloaded")).toBeNull();
  await node.node.close();
});

test("a directory for a cluster continues with a recovery, and empty nodes join", {
  tags: "slow",
}, async () => {
  const { rig, node, later } = await started();
  await later("incr", "n");
  await node.node.close();
  const cluster = new TestCluster();
  cluster.disks.set("a", await rig.restore({ cluster: true, nodeId: "a" }));
  const first = await cluster.start("a", rig.options, rig.deps);
  expect(await recover(first, { nodes: 1 })).toMatchObject({ phase: "done" });
  await first.node.joined;
  const second = await cluster.open("b", rig.options, rig.deps);
  expect(await first.run("incr", "n")).toBe(":2\r\n");
  await until(async () => (await second.run("get", "n")) === "$1\r\n2\r\n");
  await shipped(first);
  for (const one of [second, first]) await one.node.close();
});

test("a search finds commands by their keys, also in transactions", async () => {
  const { rig, node, later } = await started();
  await later("set", "other", "wanted");
  const { index, timeMs } = await later("mset", "a", "1", "wanted", "2");
  await node.node.rotate("log");
  await node.exec(["incr", "n"], ["del", "a", "wanted"]);
  await node.node.close();
  const find = (name: string) =>
    rig.planned({}, async ([{ overview }]) => {
      const found: Finding[] = [];
      const search = { key: Buffer.from("wanted"), sinceMs: 0, untilMs: Number.POSITIVE_INFINITY };
      await findCommands(overview, { ...search, specs: loggedCommands(name) }, (one) =>
        found.push(one),
      );
      return found;
    });
  expect(await find("set")).toEqual([]);
  expect(await find("MSET")).toEqual([
    { index, timeMs: expect.closeTo(timeMs, -5), database: 0, command: "MSET" },
  ]);
  expect(await find("del")).toHaveLength(1);
  expect(() => loggedCommands("get")).toThrow("CONFIG_INVALID");
});

test.each([31, 32, 47])("restore: a node and its backup pass the log index 2^%i", async (bits) => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = new MemoryDisk();
  const { destination: _, ...deps } = rig.deps;
  await createAged({ ...smallOptions, keks: rig.keks }, { ...deps, disk }, 2 ** bits);
  const node = await rig.open(disk);
  await shipped(node);
  const indexes = [];
  for (let n = 0; n < 60; n++) {
    await node.exec(
      ["incr", "n"],
      ["set", `k${n % 7}`, `${n}`.repeat(2000)],
      ["rpush", "l", `${n}`],
    );
    indexes.push(node.node.status().appliedIndex);
  }
  expect([indexes[0] < 2 ** bits, indexes[50] > 2 ** bits]).toEqual([true, true]);
  await shipped(node);
  const crashed = await rig.openAlone(disk.fork({ kind: "kept" }));
  expect(hashOf(crashed)).toBe(hashOf(node));
  await crashed.node.close();
  await node.node.close();
  const restored = await rig.openAlone(await rig.restore({ target: atIndex(indexes[50]) }));
  expect(await counter(restored)).toBe(":51\r\n");
  await restored.node.close();
});
