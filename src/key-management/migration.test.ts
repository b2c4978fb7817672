// Goal: an unencrypted database becomes encrypted while clients write. A crash at any point neither
// loses nor duplicates an acknowledged write, the steps cannot run out of order, and no file
// contains plaintext afterwards.
// Method: run the steps on an in-memory disk, with a canary in every value and key name. Then
// repeat them with a crash at each disk operation, a restart, and the remaining steps.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { fresh, openTestNode, type TestNode, timedFlushes } from "../node/testing/harness.ts";
import { type CrashVariant, MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import { bothLayers } from "../storage/store/testing/outer-layer.ts";

const off = { ...timedFlushes, encryption: "off" } as const;
const migrating = { ...timedFlushes, encryption: "migrate" } as const;
const canary = "CANARY";
const request = (n: number): string => n.toString(16).padStart(32, "0");
const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 2));

/** Files that contain the canary, or the index key of a database that began unencrypted. */
function readable(disk: MemoryDisk, indexKey: Buffer): string[] {
  const needles = [Buffer.from(canary), indexKey, Buffer.from(indexKey.toString("hex"))];
  return [...bothLayers(disk.contents())]
    .filter(([, bytes]) => needles.some((needle) => bytes.includes(needle)))
    .map(([path]) => path);
}

function clearIndexKey(disk: MemoryDisk): Buffer {
  const keyringFile = JSON.parse(String(disk.contents().get("/data/encryption/keys.json")));
  return Buffer.from(keyringFile.clear_index_key.key, "hex");
}

/** Test counters. Each equals the last acknowledged INCR, or one more after a crash. */
class Counters {
  private readonly values = new Map<string, number>();
  private doubt: string | null = null;
  private turn = 0;

  async write(node: TestNode, times: number): Promise<void> {
    for (let n = 0; n < times; n++) {
      const key = `${canary}:n${this.turn++ % 7}`;
      this.doubt = key;
      const reply = await node.run("incr", key);
      const next = (this.values.get(key) ?? 0) + 1;
      if (reply.startsWith("-")) throw new Error(reply);
      expect(reply).toBe(`:${next}\r\n`);
      this.values.set(key, next);
      this.doubt = null;
      const filler = await node.run("set", `${canary}:v${this.turn % 31}`, canary.repeat(40));
      if (filler.startsWith("-")) throw new Error(filler);
    }
  }

  /** After a crash the unacknowledged command may have taken effect once. */
  async check(node: TestNode): Promise<void> {
    for (const [key, value] of this.values) {
      const allowed = key === this.doubt ? [value, value + 1] : [value];
      const reply = await node.run("get", key);
      const found = Number(reply.split("\r\n")[1]);
      expect(allowed).toContain(found);
      this.values.set(key, found);
    }
    if (this.doubt !== null && !this.values.has(this.doubt)) {
      const reply = await node.run("get", this.doubt);
      if (reply !== "$-1\r\n") this.values.set(this.doubt, 1);
    }
    this.doubt = null;
  }
}

async function enableLogWhenClear(node: TestNode, counters: Counters): Promise<void> {
  for (;;) {
    try {
      await node.node.keys.enableLog(request(3));
      return;
    } catch (error) {
      if (!(error as Error).message.includes("unencrypted segments")) throw error;
      if (node.node.keys.rewrite(0) === null) await node.node.keys.startRewrite(fresh(), 0, 0);
      await counters.write(node, 3);
      await pause();
    }
  }
}

/** Runs all remaining steps, and writes between them. */
async function migrate(node: TestNode, counters: Counters): Promise<void> {
  const { keys } = node.node;
  await counters.write(node, 12);
  await keys.bootstrap(request(1));
  await counters.write(node, 8);
  await keys.enableStorage(request(2));
  await counters.write(node, 8);
  await enableLogWhenClear(node, counters);
  await counters.write(node, 8);
}

test("migration: a step is refused before the one that it needs", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, off);
  const { keys } = node.node;
  await expect(keys.enableStorage(request(1))).rejects.toThrow("CONTROL_NOT_BOOTSTRAPPED");
  await expect(keys.enableLog(request(2))).rejects.toThrow("CONTROL_NOT_BOOTSTRAPPED");
  const first = await keys.bootstrap(request(3));
  expect(first.changed).toBe(true);
  expect(await keys.bootstrap(request(4))).toEqual({ ...first, changed: false });
  await expect(keys.enableLog(request(5))).rejects.toThrow("CONTROL_CUTOVER_ORDER");
  await node.node.close();
});

test("migration: bootstrap without a KEK is refused", async () => {
  const node = await openTestNode(new MemoryDisk(), { ...off, keks: [] });
  await expect(node.node.keys.bootstrap(request(1))).rejects.toThrow("KEK_NOT_CONFIGURED");
  await node.node.close();
});

test("confidentiality: after all steps no file contains plaintext", async () => {
  const disk = new MemoryDisk();
  const counters = new Counters();
  const node = await openTestNode(disk, off);
  const indexKey = clearIndexKey(disk);
  await migrate(node, counters);
  await node.node.checkpoint();
  expect(readable(disk, indexKey)).toEqual([]);
  await counters.check(node);
  await node.node.close();
  expect(readable(disk, indexKey)).toEqual([]);
  const again = await openTestNode(disk);
  await counters.check(again);
  await counters.write(again, 30);
  await again.node.close();
  await expect(openTestNode(disk, off)).rejects.toThrow("ENCRYPTION_OFF_OVER_SEALED");
});

test("migration: until it is complete only --encryption migrate serves", async () => {
  const disk = new MemoryDisk();
  const counters = new Counters();
  let node = await openTestNode(disk, off);
  await counters.write(node, 30);
  await node.node.close();
  await expect(openTestNode(disk)).rejects.toThrow("ENCRYPTION_ON_OVER_CLEAR");
  node = await openTestNode(disk, off);
  await node.node.keys.bootstrap(request(1));
  await counters.write(node, 30);
  await node.node.close();
  for (const flags of [off, migrating, off]) {
    await expect(openTestNode(disk)).rejects.toThrow("ENCRYPTION_UNFINISHED");
    node = await openTestNode(disk, flags);
    await counters.check(node);
    await counters.write(node, 30);
    await node.node.close();
  }
  node = await openTestNode(disk, migrating);
  await node.node.keys.enableStorage(request(2));
  await node.node.close();
  await expect(openTestNode(disk, off)).rejects.toThrow("ENCRYPTION_OFF_OVER_SEALED");
  await expect(openTestNode(disk)).rejects.toThrow("ENCRYPTION_UNFINISHED");
  node = await openTestNode(disk, migrating);
  await enableLogWhenClear(node, counters);
  await counters.check(node);
  await node.node.close();
  node = await openTestNode(disk);
  await counters.check(node);
  await node.node.close();
});

test("migration: a keyring file lost between the steps is rebuilt, and they go on", async () => {
  for (const steps of [1, 2]) {
    let disk = new MemoryDisk();
    const counters = new Counters();
    let node = await openTestNode(disk, off);
    const indexKey = clearIndexKey(disk);
    await counters.write(node, 30);
    await node.node.keys.bootstrap(request(1));
    if (steps > 1) await node.node.keys.enableStorage(request(2));
    await counters.write(node, 10);
    await node.node.close();
    disk = disk.fork({ kind: "kept" });
    disk.unlink("/data/encryption/keys.json");
    disk.syncDirectory("/data/encryption");
    node = await openTestNode(disk, steps > 1 ? migrating : off);
    await counters.check(node);
    await migrate(node, counters);
    await node.node.checkpoint();
    expect(readable(disk, indexKey)).toEqual([]);
    await node.node.close();
  }
});

const fates: readonly CrashVariant[] = [
  { kind: "kept" },
  { kind: "dropped" },
  { kind: "torn", seed: 1 },
];

/**
 * Crashes at operation `at`, then restarts and completes the migration.
 * @returns true if the migration ended before that operation.
 */
async function stopAt(at: number): Promise<boolean> {
  let disk = new MemoryDisk();
  const counters = new Counters();
  const early = await openTestNode(disk, off);
  const indexKey = clearIndexKey(disk);
  await counters.write(early, 20);
  disk.stopAfter(at);
  let finished = false;
  try {
    await migrate(early, counters);
    finished = true;
  } catch (error) {
    if (!disk.crashed) throw error;
  }
  const fate = fates[at % fates.length];
  const after = disk.fork(fate);
  disk.stopAfter(0);
  void early.node.close().catch(() => {});
  disk = after;
  // The operator restarts with the old setting until the node refuses it.
  const node = await openTestNode(disk, off).catch((error: Error) => {
    expect(error.message).toContain("ENCRYPTION_OFF_OVER_SEALED");
    return openTestNode(disk, migrating);
  });
  await counters.check(node);
  await migrate(node, counters);
  await node.node.checkpoint();
  await counters.check(node);
  expect(node.alarms).toEqual([]);
  expect(readable(disk, indexKey)).toEqual([]);
  await node.node.close();
  return finished;
}

const stride = sized(11, 1);

test("migration: continues after a crash at any operation", { tags: "slow" }, async () => {
  let stops = 0;
  for (let at = 1; !(await stopAt(at)); at += stride) stops++;
  expect(stops).toBeGreaterThan(100 / stride);
});
