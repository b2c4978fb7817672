// Goal: a lost keyring file is rebuilt if that is safe. Every other keyring file that this node did
// not write is refused with its own error code. No manual edit is accepted.
// Method: each case copies an in-memory disk and edits files as an attacker with write access
// would, with correct checksums.
// @module-tag virtual-time
// @module-tag slow

import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { moveToKeystore, unwrapAll, wrappedDeks } from "../control/deks.ts";
import { decodeKeyringFile, encodeKeyringFile } from "../control/keyring-file.ts";
import { macSource } from "../control/macs.ts";
import { openKeks } from "../crypto/kek/kek-set.ts";
import { Keystore } from "../crypto/keystore.ts";
import { shiftedClock } from "../key-management/testing/erasing.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { rewriteFile } from "../storage/store/testing/faults.ts";
import { innerFile, withOuterLayer } from "../storage/store/testing/outer-layer.ts";
import { fresh, openTestNode, type TestNode } from "./testing/harness.ts";

const keyringFile = "/data/encryption/keys.json";
const manifest = "/data/store/MANIFEST";
const request = (n: number): string => n.toString(16).padStart(32, "0");

/** A filled data directory. Later starts need no options to open it. */
async function filled(
  options: Partial<NodeOptions> = {},
  use: (node: TestNode) => Promise<void> = async () => {},
): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, options);
  for (let n = 0; n < 40; n++) await node.run("set", `k${n}`, `${n}`.repeat(500));
  await use(node);
  await node.node.checkpoint();
  for (let n = 40; n < 50; n++) await node.run("set", `k${n}`, `${n}`.repeat(500));
  await node.node.close();
  return disk;
}

const copyOf = (disk: MemoryDisk): MemoryDisk => disk.fork({ kind: "kept" });

async function expectWhole(disk: MemoryDisk, options: Partial<NodeOptions> = {}): Promise<void> {
  const node = await openTestNode(disk, options);
  for (let n = 0; n < 50; n++) expect(await node.run("get", `k${n}`)).toContain(`${n}`.repeat(500));
  expect(await node.run("set", "after", "x")).toContain("OK");
  await node.node.close();
}

const refusal = async (disk: MemoryDisk, options: Partial<NodeOptions> = {}): Promise<string> => {
  try {
    const node = await openTestNode(disk, options);
    await node.node.close();
    return "accepted";
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
};

/** Checksums of all files of keyring file and store, and of the log unless `log` is false. */
function contents(disk: MemoryDisk, log = true): string {
  return [...disk.contents()]
    .filter(([path]) => !path.endsWith("/lock") && (log || !path.startsWith("/data/log/")))
    .map(([path, bytes]) => `${path}:${crc32(bytes)}`)
    .join();
}

test("keyring file lost: the next start rebuilds it, with epochs above all used ones", async () => {
  const disk = await filled({ nodeId: "alpha" }, async (node) => {
    await node.node.keys.rotate(request(1), "storage", 0);
    await node.node.keys.rotate(request(2), "log", 0);
  });
  const before = JSON.parse(disk.readFile(keyringFile).toString());
  disk.unlink(keyringFile);
  const node = await openTestNode(disk);
  expect(node.alarms.some((alarm) => alarm.startsWith("sidecar-rebuilt"))).toBe(true);
  const after = JSON.parse(disk.readFile(keyringFile).toString());
  expect(after).toMatchObject({ node_id: "alpha", cluster_id: before.cluster_id });
  expect(Object.keys(after.keys)).toEqual(Object.keys(before.keys));
  for (const [id, key] of Object.entries(after.keys) as [string, { local_epoch: number }][]) {
    const used = before.keys[id].local_epoch;
    if (after.active.storage === Number(id) || after.active.log === Number(id))
      expect(key.local_epoch).toBeGreaterThan(used);
    else expect(key.local_epoch).toBeGreaterThanOrEqual(used);
  }
  await node.node.close();
  await expectWhole(disk);
  await expectWhole(disk, { nodeId: "alpha" });
});

test("keyring file lost before the first flush: rebuilt from the first log entry", async () => {
  for (const encryption of ["on", "off"] as const) {
    const disk = new MemoryDisk();
    const options = { encryption, flushBytes: 1 << 20, flushIntervalMs: 3_600_000 };
    const node = await openTestNode(disk, { ...options, nodeId: "alpha" });
    await node.run("set", "k", "v");
    const crashed = disk.fork({ kind: "kept" });
    disk.stopAfter(0);
    await node.node.close().catch(() => {});
    const names = crashed.list("/data/store");
    expect(names.filter((name) => name.endsWith(".segment"))).toEqual([]);
    crashed.unlink(keyringFile);
    const elsewhere = { ...options, stateDir: "/elsewhere" };
    expect(await refusal(copyOf(crashed), elsewhere)).toBe("NODE_ID_UNKNOWN");
    expect(await refusal(copyOf(crashed), options)).toBe("accepted");
    expect(await refusal(copyOf(crashed), { ...options, nodeId: "beta" })).toBe("NODE_ID_CHANGED");
    const again = await openTestNode(crashed, { ...options, nodeId: "alpha" });
    expect(await again.run("get", "k")).toContain("v");
    await again.node.close();
    if (encryption === "off") expect(await refusal(crashed)).toBe("ENCRYPTION_ON_OVER_CLEAR");
  }
});

test("keyring file lost after a crash that followed a rotation: rebuilt", async () => {
  const disk = await filled();
  const node = await openTestNode(disk, { flushBytes: 1 << 20, flushIntervalMs: 3_600_000 });
  await node.node.keys.rotate(request(1), "storage", 0);
  const crashed = copyOf(disk);
  await node.node.close();
  crashed.unlink(keyringFile);
  await expectWhole(crashed);
});

test("keyring file lost after rotations before the first flush: rebuilt", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { flushBytes: 1 << 20, flushIntervalMs: 3_600_000 });
  for (let n = 0; n < 50; n++) await node.run("set", `k${n}`, `${n}`.repeat(500));
  for (const n of [1, 2]) await node.node.keys.rotate(request(n), "storage", 0);
  expect(node.node.status().durableIndex).toBe(0);
  const crashed = copyOf(disk);
  await node.node.close();
  crashed.unlink(keyringFile);
  await expectWhole(crashed);
  await expectWhole(crashed);
});

test("keyring file lost: if it cannot be rebuilt, the start fails and writes nothing", async () => {
  const disk = await filled({ nodeId: "alpha" });
  disk.unlink(keyringFile);
  const before = contents(disk);
  const other = { keks: ["env:STRONGROOM_OTHER_KEK"] };
  process.env.STRONGROOM_OTHER_KEK = "09".repeat(32);
  expect(await refusal(disk, { nodeId: "beta" })).toBe("NODE_ID_CHANGED");
  expect(await refusal(disk, other)).toBe("KEK_WRONG");
  expect(await refusal(disk, { keks: [] })).toBe("KEK_NOT_CONFIGURED");
  expect(await refusal(disk, { encryption: "off" })).toBe("ENCRYPTION_OFF_OVER_SEALED");
  expect(contents(disk)).toBe(before);
  const clear = await filled({ encryption: "off" });
  clear.unlink(keyringFile);
  expect(await refusal(clear, { encryption: "off" })).toBe("SIDECAR_MISSING");
  await expectWhole(disk);
});

test("keyring file older: updated, or rebuilt if it lacks keys of the store", async () => {
  const disk = await filled();
  const copies = [disk.readFile(keyringFile)];
  for (let turn = 0; turn < 2; turn++) {
    const node = await openTestNode(disk);
    await node.node.keys.rotate(request(10 + turn), "storage", 0);
    await node.node.keys.rotate(request(20 + turn), "log", 0);
    await node.run("set", "k0", "0".repeat(500));
    await node.node.checkpoint();
    copies.push(disk.readFile(keyringFile));
    await node.node.close();
  }
  for (const copy of copies) {
    const forked = copyOf(disk);
    rewriteFile(forked, keyringFile, copy);
    await expectWhole(forked);
  }
});

test("keyring file newer than log and store: refused", async () => {
  const disk = await filled();
  const older = copyOf(disk);
  const node = await openTestNode(disk);
  await node.node.keys.rotate(request(3), "storage", 0);
  await node.node.close();
  rewriteFile(older, keyringFile, disk.readFile(keyringFile));
  const before = contents(older, false);
  expect(await refusal(older)).toBe("SIDECAR_NEWER");
  expect(await refusal(older, { rebuildSidecar: true })).toBe("SIDECAR_NEWER");
  expect(contents(older, false)).toBe(before);
});

test.each(["stop", "crash"])(
  "old store and log, newest keyring file: refused (%s)",
  async (end) => {
    const disk = await filled();
    let older = copyOf(disk);
    const node = await openTestNode(disk);
    if (end === "stop") older = copyOf(disk);
    await node.run("del", "k0");
    if (end === "stop") await node.node.close();
    rewriteFile(older, keyringFile, disk.readFile(keyringFile));
    await node.node.close();
    const before = contents(older);
    expect(await refusal(older)).toBe("SIDECAR_NEWER");
    expect(contents(older)).toBe(before);
    older.unlink(keyringFile);
    await expectWhole(older);
  },
);

test("old store and log: refused after a crash of a node that was idle for a minute", async () => {
  const disk = await filled();
  const { shift, clock } = shiftedClock();
  const node = await openTestNode(disk, {}, clock);
  const older = copyOf(disk);
  await node.run("del", "k0");
  await node.node.checkpoint();
  const { appliedIndex } = node.node.status();
  await until(() => {
    shift.ms += 10_000;
    return decodeKeyringFile(disk.readFile(keyringFile)).document.durableIndex === appliedIndex;
  });
  const crashed = copyOf(disk);
  await node.node.close();
  rewriteFile(older, keyringFile, crashed.readFile(keyringFile));
  expect(await refusal(older)).toBe("SIDECAR_NEWER");
  await (await openTestNode(crashed)).node.close();
});

test("keyring file of another cluster or node: refused, and rebuilt on demand", async () => {
  const disk = await filled({ nodeId: "alpha" });
  const foreign = await filled({ nodeId: "alpha" });
  const forked = copyOf(disk);
  rewriteFile(forked, keyringFile, foreign.readFile(keyringFile));
  const before = contents(forked);
  expect(await refusal(forked)).toBe("SIDECAR_FOREIGN");
  expect(contents(forked)).toBe(before);
  await expectWhole(forked, { rebuildSidecar: true });
  await expectWhole(forked);
  expect(await refusal(copyOf(disk), { nodeId: "beta" })).toBe("NODE_ID_CHANGED");
});

test("authentic keyring file of another node: refused, and rebuilt on demand", async () => {
  const disk = await filled({ nodeId: "alpha" });
  const { document } = decodeKeyringFile(disk.readFile(keyringFile));
  process.env.STRONGROOM_TEST_KEK = "07".repeat(32);
  const keks = await openKeks(["env:STRONGROOM_TEST_KEK"]);
  const keystore = new Keystore(loadPrimitives());
  moveToKeystore(
    await unwrapAll(wrappedDeks(document.keys), document.cluster, keks.keks),
    keystore,
  );
  const macs = macSource(keystore, loadPrimitives());
  rewriteFile(disk, keyringFile, encodeKeyringFile({ ...document, nodeId: "beta" }, macs));
  keystore.close();
  keks.close();
  const before = contents(disk);
  expect(await refusal(disk)).toBe("SIDECAR_OTHER_NODE");
  expect(contents(disk)).toBe(before);
  await expectWhole(disk, { rebuildSidecar: true });
  expect(JSON.parse(disk.readFile(keyringFile).toString()).node_id).toBe("alpha");
});

test("keyring file: a manual edit of any field is refused, and the file is kept", async () => {
  const disk = await filled({ nodeId: "alpha" });
  const text = disk.readFile(keyringFile).toString();
  const found: string[] = [];
  for (const [path, changed] of edits(JSON.parse(text))) {
    const forked = copyOf(disk);
    rewriteFile(forked, keyringFile, Buffer.from(`${JSON.stringify(changed, null, 2)}\n`));
    const before = contents(forked);
    const code = await refusal(forked);
    if (!/^(SIDECAR|KEY_WRAP|KEK|FORMAT|ENCRYPTION|NODE_ID|STORE)_/.test(code))
      found.push(`${path}: ${code}`);
    if (contents(forked) !== before) found.push(`${path}: something was written`);
  }
  expect(found).toEqual([]);
  const forked = copyOf(disk);
  rewriteFile(forked, keyringFile, Buffer.from(text.replace('"alpha"', '"alphb"')));
  await expectWhole(forked, { rebuildSidecar: true });
  await expectWhole(forked);
});

test("resync: lists its steps, then performs them on a serving node", async () => {
  const disk = await filled({ nodeId: "alpha" });
  const older = disk.readFile(keyringFile);
  const foreign = (await filled()).readFile(keyringFile);
  const node = await openTestNode(disk);
  const { keys } = node.node;
  expect(await keys.resync(fresh(), false)).toMatchObject({ steps: [], done: false });
  const good = disk.readFile(keyringFile);
  const text = good.toString();
  const cases: [Buffer | null, RegExp][] = [
    [null, /it is missing/],
    [Buffer.from("{}"), /SIDECAR_UNREADABLE/],
    [Buffer.from(text.replace('"alpha"', '"alphb"')), /SIDECAR_TAMPERED/],
    [older, /incarnation numbers are wrong/],
    [foreign, /SIDECAR_TAMPERED|another cluster/],
  ];
  for (const [bytes, why] of cases) {
    if (bytes === null) disk.unlink(keyringFile);
    else rewriteFile(disk, keyringFile, bytes);
    const before = contents(disk);
    const { steps, done } = await keys.resync(fresh(), false);
    expect([steps.length, done]).toEqual([1, false]);
    expect(steps[0]).toMatch(why);
    expect(contents(disk)).toBe(before);
    expect(await keys.resync(fresh(), true)).toMatchObject({ steps, done: true });
    expect(disk.readFile(keyringFile).equals(good)).toBe(true);
    expect(await keys.resync(fresh(), true)).toMatchObject({ steps: [], done: true });
  }
  await keys.rotate(request(9), "storage", 0);
  rewriteFile(disk, keyringFile, good);
  expect((await keys.resync(fresh(), true)).steps[0]).toMatch(/is at log entry/);
  await node.node.close();
  await expectWhole(disk);
});

type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** Yields the document with one leaf changed or one field removed, for each leaf and field. */
function* edits(root: Json, path = "", whole?: (changed: Json) => Json): Generator<[string, Json]> {
  const put = whole ?? ((changed: Json) => changed);
  if (typeof root === "number") yield [path, put(root + 1)];
  if (typeof root === "boolean") yield [path, put(!root)];
  if (typeof root === "string" && root !== "") yield [path, put(flipped(root))];
  if (typeof root !== "object" || root === null) return;
  for (const name of Object.keys(root)) {
    const at = `${path}/${name}`;
    const copy = (): Record<string, Json> => structuredClone(root) as Record<string, Json>;
    const set = (value: Json): Json => put({ ...copy(), [name]: value });
    if (Array.isArray(root)) {
      const list = (value: Json): Json => {
        const changed = structuredClone(root);
        changed[Number(name)] = value;
        return put(changed);
      };
      yield* edits(root[Number(name)], at, list);
      continue;
    }
    const without = copy();
    delete without[name];
    yield [`${at} gone`, put(without)];
    yield* edits((root as Record<string, Json>)[name], at, set);
  }
}

/** Another string of the same length, of the same alphabet if possible. */
function flipped(text: string): string {
  const at = Math.floor(text.length / 2);
  const other = text[at] === "a" ? "b" : "a";
  return text.slice(0, at) + other + text.slice(at + 1);
}

/** Flips one bit and corrects the CRC of its frame. */
function editSegment(data: Buffer, number: number, frame: number, at: number): Buffer {
  const changed = Buffer.from(data);
  changed[at] = changed[at] ^ 1;
  const length = changed.readUInt32BE(frame);
  const numbered = Buffer.alloc(8);
  numbered.writeBigUInt64BE(BigInt(number));
  const start = (crc32(numbered) ^ frame ^ Math.imul(length, 0x9e3779b1)) >>> 0;
  changed.writeUInt32BE(crc32(changed.subarray(frame + 8, frame + 16 + length), start), frame + 4);
  return changed;
}

/** Frames of control records: file offset and body length. */
function controlFrames(data: Buffer): { frame: number; length: number }[] {
  const found: { frame: number; length: number }[] = [];
  for (let at = 4096; at + 16 < data.length;) {
    const length = data.readUInt32BE(at);
    if (length === 0) {
      at = Math.ceil((at + 1) / 4096) * 4096;
      continue;
    }
    if (data[at + 16] === 3) found.push({ frame: at, length });
    at += 16 + length;
  }
  return found;
}

test("control records: any manual edit is refused, also without a keyring file", {
  tags: "slow",
}, async () => {
  const disk = await filled({ nodeId: "alpha" });
  const path = "/data/store/0000000001.segment";
  const files = disk.contents();
  const data = innerFile(files, path);
  const frames = controlFrames(data).slice(0, 16);
  expect(frames.length).toBeGreaterThan(6);
  const wrong: string[] = [];
  const codes = new Set<string>();
  for (const { frame, length } of frames)
    for (const part of [1, 2, 9, 20, Math.floor(length / 2), length - 30, length - 1])
      for (const lost of part > 0 && part < length ? [false, true] : []) {
        const forked = copyOf(disk);
        const edited = editSegment(data, 1, frame, frame + 16 + part);
        rewriteFile(forked, path, withOuterLayer(files, path, edited));
        // The hint holds copies of the control records. Without the hint, the node reads the
        // segment.
        const hint = path.replace("segment", "hint");
        if (forked.status(hint) !== null) forked.unlink(hint);
        if (lost) forked.unlink(keyringFile);
        const code = await refusal(forked, { nodeId: "alpha" });
        codes.add(code);
        if (!/^[A-Z]+(_[A-Z]+)+$/.test(code)) wrong.push(`${frame}+${part}, ${lost}: ${code}`);
      }
  expect(wrong).toEqual([]);
  // A checksum must not be what finds the edit: an attacker can correct checksums.
  expect([...codes].filter((code) => code === "FILE_FRAME_DAMAGED")).toEqual([]);
  expect(codes).toContain("STORE_DAMAGED");
  expect(codes).toContain("KEY_WRAP_DAMAGED");
});

test("manifest: a manual edit of any byte is refused, also without a keyring file", {
  tags: "slow",
}, async () => {
  const disk = await filled({ nodeId: "alpha" });
  const data = disk.readFile(manifest);
  const wrong: string[] = [];
  for (let at = 8; at < data.length - 4; at += at < 200 ? 1 : 7)
    for (const lost of at % 8 === 0 ? [false, true] : [false]) {
      const changed = Buffer.from(data);
      changed[at] = changed[at] ^ 0x10;
      changed.writeUInt32BE(crc32(changed.subarray(0, -4)), changed.length - 4);
      const forked = copyOf(disk);
      rewriteFile(forked, manifest, changed);
      if (lost) forked.unlink(keyringFile);
      const code = await refusal(forked, { nodeId: "alpha" });
      if (!/^[A-Z]+(_[A-Z]+)+$/.test(code)) wrong.push(`${at}, ${lost}: ${code}`);
    }
  expect(wrong).toEqual([]);
});
