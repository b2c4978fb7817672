// Goal: `verify` reports no corruption exactly if a start would succeed. Missing or mismatched
// parts are reported with the error code of the start. Problems that a start repairs are not
// corruption.
// Method: copy a simulated disk before each case, verify the copy, then start a node with it.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { diskEndingWith } from "../../key-management/testing/halting.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { rewriteFile } from "../../storage/store/testing/faults.ts";
import { openTestNode, type TestNode } from "../testing/harness.ts";
import { verifyDirectory } from "./directory.ts";
import type { VerifyResult } from "./findings.ts";

const keyringFile = "/data/encryption/keys.json";
const kek = "env:STRONGROOM_TEST_KEK";
const request = (n: number): string => n.toString(16).padStart(32, "0");
const copyOf = (disk: MemoryDisk): MemoryDisk => disk.fork({ kind: "kept" });

function verified(disk: MemoryDisk, keks = [kek]): Promise<VerifyResult> {
  // The KEK of the test nodes. Opening the KEK removes it from the environment.
  process.env.STRONGROOM_TEST_KEK = "07".repeat(32);
  const deps = { disk, random: systemRandom, primitives: loadPrimitives(), stateDir: "/state" };
  return verifyDirectory(deps, "/data", keks);
}

async function use(
  disk: MemoryDisk,
  work: (node: TestNode) => Promise<unknown>,
  options: Partial<NodeOptions> = {},
): Promise<void> {
  const node = await openTestNode(disk, options);
  await work(node);
  await node.node.close();
}

async function fill(node: TestNode, from = 0): Promise<void> {
  for (let n = from; n < from + 60; n++) await node.run("set", `k${n}`, `${n}`.repeat(500));
  await node.node.checkpoint();
}

/** Writes several log files, so that the first ones are already deleted. */
async function filled(options: Partial<NodeOptions> = {}): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  for (let turn = 0; turn < 4; turn++) await use(disk, (node) => fill(node, turn * 60), options);
  return disk;
}

function remove(disk: MemoryDisk, ...folders: string[]): MemoryDisk {
  for (const path of disk.contents().keys())
    if (folders.some((folder) => path.startsWith(`/data/${folder}/`))) disk.unlink(path);
  return disk;
}

/** Replaces a folder by the one of another disk. */
function replace(disk: MemoryDisk, folder: string, other: MemoryDisk): MemoryDisk {
  remove(disk, folder);
  for (const [path, bytes] of other.contents())
    if (path.startsWith(`/data/${folder}/`)) rewriteFile(disk, path, bytes);
  return disk;
}

/** Error code of a start; "" if it succeeds. */
async function started(disk: MemoryDisk, options: Partial<NodeOptions> = {}): Promise<string> {
  try {
    await use(disk, (node) => node.run("set", "after", "x"), options);
    return "";
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

/** The codes of the corruption, or of the error that prevented the verification. */
async function codes(disk: MemoryDisk, keks = [kek]): Promise<string> {
  const all = (result: VerifyResult) =>
    result.corruption.map(({ problem }) => /^\[(\w+)\]/.exec(problem)?.[1]).join();
  return verified(disk, keks).then(all, (error: { code?: string }) => String(error.code));
}

test("verify: a missing or old folder is reported with the error code of a start", {
  tags: "slow",
}, async () => {
  const disk = await filled();
  const older = copyOf(disk);
  await use(disk, (node) => fill(node, 300));
  const foreign = await filled();
  const cases: [string, MemoryDisk][] = [
    ["NODE_LOG_GAP", remove(copyOf(disk), "store")],
    ["NODE_LOG_BEHIND", remove(copyOf(disk), "log")],
    ["NODE_LOG_BEHIND", replace(copyOf(disk), "log", older)],
    ["SIDECAR_NEWER", remove(copyOf(disk), "log", "store")],
    ["SIDECAR_FOREIGN", replace(copyOf(disk), "store", foreign)],
    ["SIDECAR_MISSING", remove(copyOf(disk), "encryption", "store")],
  ];
  for (const [code, lost] of cases) {
    expect(await codes(copyOf(lost)), code).toBe(code);
    expect(await started(lost), code).toBe(code);
  }
  expect(await codes(disk)).toBe("");
  expect(await started(disk)).toBe("");
});

test("verify: a log with another history is reported with advice, as at a start", async () => {
  const disk = await filled();
  const fork = copyOf(disk);
  await use(disk, (node) => fill(node, 300));
  await use(fork, (node) => fill(node, 400));
  const mixed = replace(copyOf(disk), "log", fork);
  const { corruption } = await verified(mixed);
  expect(corruption.map(({ path }) => path)).toEqual(["."]);
  expect(corruption[0]?.problem).toMatch(
    /^\[NODE_LOG_FOREIGN\] .*different hist.*; restore the log/,
  );
  expect(await started(mixed)).toBe("NODE_LOG_FOREIGN");
});

test("verify: mismatched parts are still checked", async () => {
  const disk = new MemoryDisk();
  let older = disk;
  await use(disk, async (node) => {
    await fill(node);
    older = copyOf(disk);
    await fill(node);
  });
  const { corruption, counts } = await verified(replace(disk, "log", older));
  expect(corruption).toHaveLength(1);
  expect(counts["log entries"]).toBeGreaterThan(0);
  expect(counts.records).toBeGreaterThan(60);
});

test("verify: a directory without data is refused, and nothing is created", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data/photos");
  expect(await codes(disk)).toBe("DATA_DIR_EMPTY");
  disk.open("/data/photos/one.jpg", { mode: "create" }).close();
  disk.open("/data/lock", { mode: "create" }).close();
  expect(await codes(disk)).toBe("DATA_DIR_EMPTY");
  expect([...disk.contents().keys()].sort()).toEqual(["/data/lock", "/data/photos/one.jpg"]);
});

const rebuiltByStart = "keyring file missing, a start rebuilds it (no corruption)";

test("verify: a keyring file that a start rebuilds from the store is not corruption", {
  tags: "slow",
}, async () => {
  const whole = await filled();
  const { counts } = await verified(whole);
  const disk = remove(copyOf(whole), "encryption");
  const without = await verified(disk);
  expect(without).toMatchObject({ corruption: [], counts });
  expect(Object.keys(without.counts)).toContain(rebuiltByStart);
  expect(disk.status(keyringFile)).toBeNull();
  expect(await codes(disk, [])).toBe("KEK_NOT_CONFIGURED");
  expect(await started(disk)).toBe("");
  const clear = remove(await filled({ encryption: "off" }), "encryption");
  expect(await codes(clear, [])).toBe("SIDECAR_MISSING");
  expect(await started(clear, { encryption: "off" })).toBe("SIDECAR_MISSING");
});

test("verify: a keyring file that a start rebuilds from the log is not corruption", async () => {
  for (const encryption of ["on", "off"] as const) {
    const live = new MemoryDisk();
    const options = { encryption, flushBytes: 1 << 20, flushIntervalMs: 3_600_000 };
    const node = await openTestNode(live, { ...options, nodeId: "alpha" });
    await node.run("set", "k", "v");
    const disk = remove(copyOf(live), "encryption");
    await node.node.close();
    const { counts, corruption } = await verified(disk, encryption === "on" ? [kek] : []);
    expect(corruption).toEqual([]);
    expect(Object.keys(counts)).toContain(rebuiltByStart);
    expect(await started(disk, options)).toBe("");
  }
});

test("verify: keys missing from an old keyring file come from the store and the log", {
  tags: "slow",
}, async () => {
  const disk = await filled();
  const copies = [disk.readFile(keyringFile)];
  for (let turn = 0; turn < 2; turn++)
    await use(disk, async (node) => {
      await node.node.keys.rotate(request(10 + turn), "storage", 0);
      await node.node.keys.rotate(request(20 + turn), "log", 0);
      await fill(node, turn * 30);
      copies.push(disk.readFile(keyringFile));
    });
  const whole = (await verified(disk)).counts;
  for (const copy of copies) {
    const forked = copyOf(disk);
    rewriteFile(forked, keyringFile, copy);
    const { counts, corruption } = await verified(forked);
    expect(corruption).toEqual([]);
    for (const what of ["records", "log entries", "control entries"])
      expect([what, counts[what]]).toEqual([what, whole[what]]);
    expect(await started(forked)).toBe("");
  }
});

test("verify: no corruption after a kill or during a migration to encryption", async () => {
  const disk = new MemoryDisk();
  const off = { encryption: "off", flushIntervalMs: 3_600_000 } as const;
  const node = await openTestNode(disk, off);
  for (let n = 0; n < 20; n++) await node.run("set", `k${n}`, "v");
  expect(await codes(copyOf(disk), [])).toBe("");
  await node.node.keys.bootstrap(request(1));
  expect(await codes(copyOf(disk))).toBe("");
  await node.node.keys.enableStorage(request(2));
  for (let n = 0; n < 20; n++) await node.run("set", `k${n}`, "w");
  expect(await codes(copyOf(disk))).toBe("");
  await node.node.close();
  expect(await codes(disk)).toBe("");
});

test("verify: an undecodable entry is reported, also after it was skipped", async () => {
  const cut = () => Buffer.from([1, 0, 0, 0, 2]);
  const { disk, index } = await diskEndingWith((node) => node.run("set", "k", "v"), cut);
  expect(await codes(disk)).toBe("FORMAT_TRUNCATED,FORMAT_TRUNCATED");
  await use(disk, (node) => node.node.keys.skip(request(1), index, "of a test"));
  const { corruption } = await verified(disk);
  expect(corruption.map(({ path }) => path)).toEqual(["log"]);
  expect(await started(disk)).toBe("");
});

test("verify: a different database in the same place is corruption", async () => {
  const disk = await filled();
  const other = await filled();
  for (const folder of ["store", "log", "encryption"]) replace(disk, folder, other);
  const { corruption } = await verified(disk);
  expect(corruption.map(({ problem }) => problem.split(" ", 1)[0])).toEqual([
    "[DATA_DIR_EXCHANGED]",
  ]);
  expect(await started(disk)).toBe("DATA_DIR_EXCHANGED");
});
