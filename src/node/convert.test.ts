// Goal: a directory moves between a single node and a cluster with all its writes, also if the
// conversion crashes. A start in the wrong mode is refused, and `verify` accepts a member's copy.
// Method: whole nodes on in-memory disks, which stop at each operation of a conversion in turn.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { closeAll, inStep, recover, TestCluster } from "../cluster/testing/nodes.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { checkDurability } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { markFlushed } from "../replica/files/data-directory.ts";
import { attachToNewLog } from "./convert.ts";
import { convertDirectory, withStoppedNode } from "./open.ts";
import { forgetFormer } from "./restore/restore.ts";
import { fresh, openTestNode, provideKek, smallOptions, type TestNode } from "./testing/harness.ts";
import { boot } from "./testing/poison.ts";
import { verifyDirectory } from "./verify/directory.ts";

const rareFlushes = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };
const keyringFile = "/data/encryption/keys.json";
const rebuild = { rebuildSidecar: true };

function convert(how: "attach" | "detach", disk: MemoryDisk, options: Partial<NodeOptions> = {}) {
  provideKek();
  return convertDirectory(how, { ...smallOptions, ...options }, { disk });
}

async function corruptionOf(disk: MemoryDisk): Promise<string[]> {
  provideKek();
  const deps = { disk, random: systemRandom, primitives: loadPrimitives(), stateDir: "" };
  const { corruption } = await verifyDirectory(deps, "/data", smallOptions.keks);
  return corruption.map(({ problem }) => problem);
}

async function count({ run }: TestNode, times: number): Promise<void> {
  for (let n = 0; n < times; n++) await run("incr", "n");
}

/** The disk of a killed single node. Its store has counted to 20, its log to 120. */
async function killedSingle(options: Partial<NodeOptions> = {}): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const single = await openTestNode(disk, { ...rareFlushes, nodeId: "a", ...options });
  await count(single, 20);
  await single.node.checkpoint();
  await count(single, 100);
  const killed = disk.fork({ kind: "kept" });
  await single.node.close();
  return killed;
}

/** The disk of a killed member. It has the store of another node, and keys of later entries. */
async function killedMember(): Promise<{ disk: MemoryDisk; index: number }> {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  await count(a, 7);
  await a.node.checkpoint();
  const b = await cluster.open("b", rareFlushes);
  await a.node.keys.rotate(fresh(), "log", 0);
  await inStep([a, b]);
  const index = b.node.status().durableIndex;
  await cluster.kill(b);
  await a.node.close();
  const disk = cluster.disks.get("b") as MemoryDisk;
  // This stands for the operator's consent.
  markFlushed(disk, "/data");
  return { disk, index };
}

async function requireCountAlone(disk: MemoryDisk, value: number, options = {}): Promise<void> {
  const single = await openTestNode(disk, options);
  expect(await single.run("incr", "n")).toBe(`:${value + 1}\r\n`);
  await single.node.close();
  expect(await corruptionOf(disk)).toEqual([]);
}

test.for(["on", "off"] as const)(
  "attach, then detach: with encryption %s",
  { tags: "slow" },
  async (encryption) => {
    const cluster = new TestCluster();
    const options = { encryption };
    const disk = await killedSingle(options);
    cluster.disks.set("a", disk);
    await expect(cluster.start("a", options)).rejects.toMatchObject({
      code: "DATA_DIR_OF_SINGLE_NODE",
    });
    await expect(convert("detach", disk, options)).rejects.toMatchObject({
      code: "DETACH_NOT_MEMBER",
    });
    const position = await convert("attach", disk, options);
    expect(await convert("attach", disk, options)).toEqual(position);
    expect(disk.list("/data")).not.toContain("log");
    await expect(openTestNode(disk, options)).rejects.toMatchObject({ code: "DATA_DIR_OF_MEMBER" });
    const a = await cluster.start("a", options);
    await expect(convert("detach", disk, options)).rejects.toMatchObject({
      code: "DATA_DIR_IN_USE",
    });
    expect(await recover(a, { nodes: 1 })).toMatchObject({ phase: "done", nodes: [position] });
    const b = await cluster.open("b", options);
    expect(await a.run("incr", "n")).toBe(":121\r\n");
    await inStep([a, b]);
    const { appliedIndex } = b.node.status();
    await closeAll([b, a]);
    const member = cluster.disks.get("b") as MemoryDisk;
    expect(await corruptionOf(member)).toEqual([]);
    expect(await convert("detach", member, options)).toMatchObject({ index: appliedIndex });
    await requireCountAlone(member, 121, options);
  },
);

test("detach: a killed member has the data of its store, and verify accepts its copy", async () => {
  const { disk, index } = await killedMember();
  expect(await corruptionOf(disk)).toEqual([]);
  const corrupted = disk.fork({ kind: "kept" });
  const segment = disk.list("/data/store").find((name) => name.endsWith(".segment"));
  corrupted.rot(`/data/store/${segment}`, 4200);
  expect(await corruptionOf(corrupted)).not.toEqual([]);
  expect(await convert("detach", disk)).toMatchObject({ index });
  await requireCountAlone(disk, 7);
});

/** The disk of a leader that has counted to 7 without flushing, before it was stopped or killed. */
async function formerLeader(isKilled: boolean): Promise<MemoryDisk> {
  const cluster = new TestCluster();
  const a = await cluster.open("a", rareFlushes);
  await count(a, 2);
  await a.node.checkpoint();
  await count(a, 5);
  await (isKilled ? cluster.kill(a) : a.node.close());
  return cluster.disks.get("a") as MemoryDisk;
}

test("detach: a store that lacks acknowledged writes needs consent", async () => {
  const disk = await formerLeader(true);
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(convert("detach", disk)).rejects.toThrow("DETACH_STORE_BEHIND");
  provideKek();
  await convertDirectory("detach", smallOptions, { disk }, true);
  await requireCountAlone(disk, 2);
});

const otherState = { stateDir: "/other-state" };

test("detach: a killed member needs consent without its progress file, too", async () => {
  const disk = await formerLeader(true);
  await expect(convert("detach", disk, otherState)).rejects.toThrow("unknown number of entries");
  provideKek();
  await convertDirectory("detach", { ...smallOptions, ...otherState }, { disk }, true);
  await convert("attach", disk, otherState);
  await convert("detach", disk, otherState);
});

test("detach: a member that was killed while idle needs consent only after a reboot", async () => {
  const cluster = new TestCluster();
  cluster.disks.set("a", boot(new MemoryDisk()));
  const a = await cluster.open("a", rareFlushes);
  await count(a, 7);
  await a.node.checkpoint();
  await cluster.kill(a);
  const disk = cluster.disks.get("a") as MemoryDisk;
  const rebooted = boot(disk.fork({ kind: "kept" }), "second");
  await expect(convert("detach", rebooted)).rejects.toThrow("DETACH_STORE_BEHIND");
  await convert("detach", disk);
  await requireCountAlone(disk, 7);
});

test("detach: a restore makes the progress of the path's former node irrelevant", async () => {
  const disk = await formerLeader(true);
  markFlushed(disk, "/data");
  forgetFormer(disk, smallOptions.stateDir, "/data");
  await convert("detach", disk);
  await requireCountAlone(disk, 2);
});

test.each([{}, otherState])(
  "detach: a leader that has stopped cleanly keeps every write, with %j",
  async (options) => {
    const disk = await formerLeader(false);
    await convert("detach", disk, options);
    await requireCountAlone(disk, 7, options);
  },
);

test("detach: a member without its keyring file is neither corrupted nor stuck", async () => {
  const { disk, index } = await killedMember();
  disk.unlink(keyringFile);
  const unclear = { code: "DATA_DIR_STORE_ONLY" };
  await expect(corruptionOf(disk)).rejects.toMatchObject(unclear);
  await expect(openTestNode(disk, rebuild)).rejects.toMatchObject(unclear);
  await expect(convert("attach", disk, rebuild)).rejects.toMatchObject(unclear);
  await expect(convert("detach", disk)).rejects.toMatchObject(unclear);
  disk.replaceFile(keyringFile, Buffer.from("invalid"));
  expect(await convert("detach", disk, rebuild)).toMatchObject({ index });
  await requireCountAlone(disk, 7);
});

test("detach: a follower needs no keyring file right after a storage key rotation", async () => {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  await count(a, 7);
  const b = await cluster.open("b", rareFlushes);
  await inStep([a, b]);
  await b.node.checkpoint();
  await a.node.keys.rotate(fresh(), "storage", 0);
  await inStep([a, b]);
  await b.node.keys.registerWriter(fresh());
  await cluster.kill(b);
  await a.node.close();
  const disk = cluster.disks.get("b") as MemoryDisk;
  disk.unlink(keyringFile);
  markFlushed(disk, "/data");
  await convert("detach", disk, rebuild);
  await requireCountAlone(disk, 7);
});

test("detach: the state directory exposes a single node without log and keyring file", async () => {
  const disk = await killedSingle();
  await requireCountAlone(disk, 120);
  for (const name of disk.list("/data/log")) disk.unlink(`/data/log/${name}`);
  disk.unlink(keyringFile);
  await expect(convert("detach", disk, rebuild)).rejects.toMatchObject({
    code: "DETACH_NOT_MEMBER",
  });
});

test("convert: a single node whose log was deleted does not pass for a member", async () => {
  const disk = await killedSingle();
  for (const name of disk.list("/data/log")) disk.unlink(`/data/log/${name}`);
  disk.removeDirectory("/data/log");
  expect((await corruptionOf(disk)).join()).toContain("NODE_LOG_BEHIND");
  await expect(convert("attach", disk)).rejects.toMatchObject({ code: "NODE_LOG_BEHIND" });
  await expect(convert("detach", disk)).rejects.toMatchObject({ code: "DETACH_NOT_MEMBER" });
  await expect(convert("attach", new MemoryDisk())).rejects.toMatchObject({
    code: "DATA_DIR_EMPTY",
  });
});

test("detach: a member of one of several groups is refused", async () => {
  const cluster = new TestCluster();
  const a = await cluster.open("a");
  await a.node.engine.slots.change([{ name: "owned", from: "", to: "0-8191" }]);
  await a.node.close();
  const disk = cluster.disks.get("a") as MemoryDisk;
  await expect(convert("detach", disk)).rejects.toMatchObject({ code: "DETACH_SEVERAL_GROUPS" });
  await (await cluster.open("a")).node.close();
});

test.for([
  ["attach", "with"],
  ["detach", "with"],
  ["detach", "without"],
] as const)(
  "%s %s a keyring file: a crash at any step loses nothing",
  { tags: "slow" },
  async ([how, file]) => {
    const before = how === "attach" ? await killedSingle() : (await killedMember()).disk;
    const options = { rebuildSidecar: file === "without" };
    if (file === "without") before.unlink(keyringFile);
    for (let steps = 0, isDone = false; !isDone; steps += sized(5, 1)) {
      const disk = before.fork({ kind: "kept" });
      disk.stopAfter(steps);
      isDone = await convert(how, disk, options).then(Boolean, () => false);
      disk.crash({ kind: steps % 2 === 0 ? "dropped" : "kept" });
      await convert(how, disk, options).catch((error) =>
        expect(error.code).toBe("DETACH_NOT_MEMBER"),
      );
      if (how === "attach") await convert("detach", disk);
      await requireCountAlone(disk, how === "attach" ? 120 : 7);
    }
  },
);

test("init: a crash loses nothing, and only a crash needs a recovery", {
  tags: "slow",
}, async () => {
  const before = await killedSingle();
  for (let steps = 0, isDone = false; !isDone; steps += sized(5, 1)) {
    const cluster = new TestCluster();
    const disk = before.fork({ kind: "kept" });
    const init = () => {
      provideKek();
      const root = cluster.storage.connect(Date.now);
      return withStoppedNode(smallOptions, { disk }, (stopped) => attachToNewLog(stopped, root));
    };
    disk.stopAfter(steps);
    isDone = await init().then(Boolean, () => false);
    disk.crash({ kind: steps % 2 === 0 ? "dropped" : "kept" });
    const hasLog = (await init()) !== null || isDone;
    cluster.disks.set("a", disk);
    const a = await cluster.start("a");
    if (hasLog) expect(a.node.status().state).toBe("serving");
    else await recover(a, { nodes: 1 });
    await a.node.joined;
    expect(await a.run("incr", "n")).toBe(":121\r\n");
    await a.node.close();
  }
});

test("attach: the log loses its manifest first, and then stays deleted", async () => {
  const hasManifest = (disk: MemoryDisk) => disk.status("/data/log/manifest") !== null;
  let running = await killedSingle();
  await checkDurability({
    disk: running,
    run(disk) {
      running = disk;
      provideKek();
      const root = new TestCluster().storage.connect(Date.now);
      return withStoppedNode(smallOptions, { disk }, (stopped) => attachToNewLog(stopped, root));
    },
    at: (_, path) => /^\/data(\/log|$)/.test(path) && !hasManifest(running),
    async check(found, { isDone }) {
      if (isDone) expect(found.list("/data")).not.toContain("log");
      else if (hasManifest(found)) await convert("attach", found);
    },
  });
});

test("attach: a copy from before it does not serve in the member's place", async () => {
  const disk = new MemoryDisk();
  await (await openTestNode(disk)).node.close();
  const old = disk.fork({ kind: "kept" });
  await convert("attach", disk);
  for (const [path, bytes] of disk.contents())
    if (path.endsWith("/data.json")) old.replaceFile(path, bytes);
  await expect(openTestNode(old)).rejects.toThrow("DATA_DIR_ROLLED_BACK");
});
