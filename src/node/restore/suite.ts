/**
 * These tests check a restore with every kind of destination.
 * @module
 */
import { expect, test } from "vitest";
import { timelinesAt } from "../../backup/read/source.ts";
import { verifyTimeline } from "../../backup/read/verify.ts";
import { hashOf, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { sized } from "../../platform/testing/sized.ts";
import { until } from "../../platform/testing/wait.ts";
import { fresh, type TestNode } from "../testing/harness.ts";
import { hset, zadd } from "../testing/large-collections.ts";
import { killedWriterTest } from "./testing/killed-writer.ts";
import { movingSlotsTest } from "./testing/moving-slots.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "./testing/rig.ts";

/** Random writes, and the digest of the live data after each. */
class Workload {
  readonly states: { index: number; hash: string }[] = [];
  readonly draw: () => number;

  constructor(seed: number) {
    this.draw = chooser(seed);
  }

  async run(node: TestNode, count: number): Promise<void> {
    const pick = (below: number): number => Math.floor(this.draw() * below);
    for (let left = count; left > 0; left--) {
      const key = `${pick(6)}`;
      const text = `${this.draw()}`;
      const [name, ...args] = [
        ["set", `s${key}`, text.repeat(pick(200)), "ex", "100000"],
        ["incr", `n${key}`],
        ["rpush", `l${key}`, text],
        ["xadd", `x${key}`, "*", "field", text],
        ["eval", "return redis.call('sadd', KEYS[1], ARGV[1])", "1", `e${key}`, text],
        ["del", `s${key}`, `h${key}`],
        hset(`h${key}`),
        zadd(`z${key}`),
      ][pick(8)];
      expect(await node.run(name, ...args)).not.toMatch(/^-/);
      this.note(node);
    }
  }

  note(node: TestNode): void {
    this.states.push({ index: node.node.status().appliedIndex, hash: hashOf(node) });
  }

  /** Restores the newest state, and some others. */
  async check(rig: BackupRig, count: number, from = 0): Promise<void> {
    const states = this.states.slice(from);
    const drawn = Array.from({ length: count }, () => Math.floor(this.draw() * states.length));
    for (const { index, hash } of [...drawn, states.length - 1].map((nth) => states[nth]))
      expect(await rig.restored({ target: atIndex(index) }, hashOf), `entry ${index}`).toBe(hash);
  }
}

async function problemsOf(rig: BackupRig, isFull: boolean): Promise<string> {
  return rig.reading(async (timelines) => {
    const [name] = await timelinesAt(timelines.source);
    const { problems } = await verifyTimeline(timelines.of(name), isFull);
    return problems.map(({ detail }) => detail).join("\n");
  });
}

/**
 * @param open - Returns an empty destination.
 */
export function restoreSuite(kind: string, open: () => ObjectStore): void {
  test(`${kind}: restores equal the live data, across changes of keys and compaction`, async () => {
    const rig = new BackupRig(open());
    const work = new Workload(1);
    const disk = new MemoryDisk();
    let node = await rig.open(disk);
    await shipped(node);
    await work.run(node, 25);
    await replicaOf(node).backup?.takeBase();
    for (const purpose of ["storage", "log"] as const) {
      await work.run(node, 5);
      await node.node.rotate(purpose);
    }
    await replicaOf(node).store.compactor.compact();
    await node.node.keys.startRewrite(fresh(), 1, 0);
    await until(async () => (await node.node.keys.rewrite(1))?.state === "done");
    const { appliedIndex } = await node.node.keys.retire(fresh(), 1);
    // The base before this entry has its data under the key that the entry destroys.
    const retired = { index: appliedIndex, hash: hashOf(node) };
    await work.run(node, 5);
    await node.node.close();
    rig.keks = ["test:a", "test:b"];
    node = await rig.open(disk);
    await shipped(node);
    await node.node.keys.replaceKek(fresh(), "test:a", "test:b");
    await work.run(node, 5);
    await node.node.close();
    rig.keks = ["test:b"];
    await work.check(rig, sized(3, 60));
    await rig.restored({ target: atIndex(retired.index) }, async (restored) => {
      expect(hashOf(restored)).toBe(retired.hash);
      const { keys } = replicaOf(restored).control;
      const wrappedKeys = [...keys.values()].flatMap((key) =>
        key.wrappedKeys.map(({ kekId }) => kekId),
      );
      expect([...new Set(wrappedKeys)]).toEqual(["test:b"]);
      const active = [...keys.values()].filter(({ state }) => state === "active");
      const old = active.filter(({ created }) => created <= retired.index);
      expect(old.map(({ purpose }) => purpose)).toEqual(["index"]);
    });
    expect(await problemsOf(rig, true)).toBe("");
  });

  test(`${kind}: each changed, missing or swapped object is reported by name`, async () => {
    const rig = new BackupRig(open());
    const work = new Workload(3);
    const { objects } = rig;
    const node = await rig.open(new MemoryDisk(), { backupIntervalMs: 60_000 });
    await replicaOf(node).backup?.takeBase();
    await work.run(node, 3);
    await replicaOf(node).backup?.takeBase();
    // This entry is too large to be inline.
    await node.run("mset", ...["a", "b"].flatMap((key) => [key, Buffer.alloc(600_000, key)]));
    work.note(node);
    await node.node.close();
    const all = (await objects.list("")).map(({ name }) => name);
    const kinds = Object.values(Object.groupBy(all, (name) => name.split("/")[2])) as string[][];
    expect(kinds).toHaveLength(4);
    const head = all.find((name) => name.includes("/log/"));
    for (const name of kinds.flatMap((names) => sized([names[names.length >> 1]], names))) {
      const original = (await objects.get(name)) as Buffer;
      const changed = Buffer.from(original);
      changed[Math.floor(work.draw() * changed.length)] ^= 1;
      const alike = kinds.find((names) => names.includes(name)) as string[];
      const swapped = await objects.get([...alike, ...all].find((one) => one !== name) as string);
      // Only --expect notices a missing head.
      for (const bytes of [changed, swapped, ...(name === head ? [] : [null])]) {
        await objects.delete(name);
        if (bytes !== null) await objects.create(name, bytes);
        // Nobody knows the random part of a key's name.
        const named = bytes === null && name.includes("/keys/") ? name.slice(0, -32) : name;
        expect(await problemsOf(rig, bytes !== null)).toContain(named);
      }
      await objects.delete(name);
      await objects.create(name, original);
    }
    const [part] = kinds.find(([name]) => name.includes("/entries/")) as string[];
    await objects.delete(part);
    await expect(rig.restore()).rejects.toThrow(`[BACKUP_OBJECT_MISSING] ${part}`);
    const [{ index, hash }] = work.states.slice(-2);
    expect(await rig.restored({ target: atIndex(index) }, hashOf)).toBe(hash);
  });

  test(`${kind}: after a kill at any step of uploading or pruning, all listed times restore`, () =>
    killedWriterTest(open()));

  clusterSuite(kind, open);
}

function clusterSuite(kind: string, open: () => ObjectStore): void {
  test(`${kind}: the backup of a cluster gives a single node, across failovers`, async () => {
    const rig = new BackupRig(open());
    const work = new Workload(2);
    const cluster = new TestCluster();
    const start = (name: string) => cluster.open(name, rig.options, rig.deps);
    const nodes = [await start("a"), await start("b")];
    for (let term = 0; term < sized(2, 6); term++) {
      const leader = await leaderOf(nodes);
      await shipped(leader);
      await work.run(leader, 6);
      await leader.node.rotate("storage");
      await replicaOf(leader).backup?.takeBase();
      await work.run(leader, 4);
      const name = leader.node.status().nodeId;
      await cluster.kill(leader);
      nodes.splice(nodes.indexOf(leader), 1);
      await leaderOf(nodes);
      nodes.push(await start(name));
    }
    await work.run(await leaderOf(nodes), 2);
    await shipped(await leaderOf(nodes));
    for (const { node } of nodes) await node.close();
    await work.check(rig, sized(2, 40));
  });

  test(`${kind}: with moving slots and skewed clocks, each slot has one owner and its keys`, () =>
    movingSlotsTest(open));
}
