// Goal: a rewrite leaves no data under its key. It can be paused, throttled and cancelled, and it
// resumes by itself after a stop.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import { clearing } from "../../key-management/retirement.ts";
import { openSingle, placesOf } from "../../key-management/testing/group.ts";
import { fresh, openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { purgeWrappedKeys } from "./purge.ts";

const request = (n: number): string => n.toString(16).padStart(32, "0");

async function fill(node: TestNode, keys: number, bytes = 2000): Promise<void> {
  for (let n = 0; n < keys; n++) await node.run("set", `k${n}`, `${n}`.padEnd(bytes, "v"));
  await node.node.checkpoint();
}

/** Bytes of the store under a key, by the headers of the files. */
function under(disk: MemoryDisk, keyId: number): number {
  let bytes = 0;
  for (const [path, data] of disk.contents())
    if (path.endsWith(".segment") && data.readUInt32BE(11 + 23) === keyId) bytes += data.length;
  return bytes;
}

/** Waits for the deletion of files that left the manifest. A flush takes more turns than that. */
function removals(node: TestNode): Promise<void> {
  return fill(node, 1);
}

test("rewrite: moves all data to the new key and reports progress", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 200);
  const { keys } = node.node;
  const { keyId } = await keys.rotate(request(1), "storage", 0);
  const old = 1;
  expect(keyId).not.toBe(old);
  const before = under(disk, old);
  expect(before).toBeGreaterThan(300_000);
  const begun = await keys.startRewrite(fresh(), old, 0);
  expect(begun).toMatchObject({ keyId: old, state: "running", bytesPerSecond: 0 });
  expect(begun.bytesTotal).toBeGreaterThan(300_000);
  await until(() => keys.rewrite(old)?.state === "done");
  const done = keys.rewrite(old);
  expect(done).toMatchObject({ bytesDone: begun.bytesTotal, etaMs: 0 });
  expect(done?.recordsDone).toBeGreaterThanOrEqual(200);
  expect(under(disk, old)).toBe(0);
  for (let n = 0; n < 200; n += 17) expect(await node.run("get", `k${n}`)).toContain(`${n}v`);
  expect(keys.keyring().rewrites).toEqual([done]);
  await node.node.close();
});

test("rewrite: a paused one does nothing; a running one is throttled", async () => {
  const disk = new MemoryDisk();
  let node = await openTestNode(disk);
  await fill(node, 200);
  await node.node.keys.rotate(request(1), "storage", 0);
  await node.node.keys.startRewrite(fresh(), 1, 20_000);
  await node.node.keys.pauseRewrite(fresh(), 1);
  await removals(node);
  for (let round = 0; round < 3; round++) {
    const before = under(disk, 1);
    expect(before).toBeGreaterThan(100_000);
    await fill(node, 3);
    await pause(50);
    expect(node.node.keys.rewrite(1)).toMatchObject({ state: "paused", currentBytesPerSecond: 0 });
    expect(node.node.keys.rewrite(1)?.etaMs).toBe(-1);
    expect(under(disk, 1)).toBe(before);
    await node.node.close();
    node = await openTestNode(disk);
  }
  const resumed = await node.node.keys.resumeRewrite(fresh(), 1);
  expect(resumed).toMatchObject({ state: "running", bytesPerSecond: 20_000 });
  expect(resumed.etaMs).toBeGreaterThan(1000);
  await pause(300);
  expect(under(disk, 1)).toBeGreaterThan(100_000);
  await node.node.keys.throttleRewrite(fresh(), 1, 0);
  await until(() => node.node.keys.rewrite(1)?.state === "done");
  expect(under(disk, 1)).toBe(0);
  await node.node.close();
});

test("rewrite: a cancelled one changes nothing until it is started again", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 100);
  const { keys } = node.node;
  await keys.rotate(request(1), "storage", 0);
  await keys.startRewrite(fresh(), 1, 1000);
  expect(await keys.cancelRewrite(fresh(), 1)).toMatchObject({ state: "cancelled" });
  await removals(node);
  const before = under(disk, 1);
  await fill(node, 5);
  await pause(50);
  expect(under(disk, 1)).toBe(before);
  await expect(keys.pauseRewrite(fresh(), 1)).rejects.toMatchObject({ code: "REWRITE_NOT_FOUND" });
  await keys.startRewrite(fresh(), 1, 0);
  await until(() => under(disk, 1) === 0);
  await node.node.close();
});

test("rewrite: keys that cannot be rewritten are refused, each with its code", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { keys } = node.node;
  const cases: [number, number, string][] = [
    [1, 0, "CONTROL_KEY_ACTIVE"],
    [2, 0, "CONTROL_KEY_ACTIVE"],
    [3, 0, "CONTROL_KEY_PURPOSE"],
    [9, 0, "CONTROL_KEY_UNKNOWN"],
    [1, -1, "REWRITE_RATE"],
    [1, 0.5, "REWRITE_RATE"],
  ];
  for (const [keyId, rate, code] of cases)
    await expect(keys.startRewrite(fresh(), keyId, rate)).rejects.toMatchObject({ code });
  for (const change of [keys.pauseRewrite, keys.resumeRewrite, keys.cancelRewrite])
    await expect(change(fresh(), 1)).rejects.toMatchObject({ code: "REWRITE_NOT_FOUND" });
  expect(keys.rewrite(1)).toBeNull();
  await node.node.close();
});

test("rewrite: for a log key, replaces every old log file while clients write", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 100);
  const { keys } = node.node;
  await keys.rotate(request(1), "log", 0);
  const names = () => disk.list("/data/log").filter((name) => /^\d/.test(name));
  const before = names();
  const writing = fill(node, 50);
  const done = await keys.startRewrite(fresh(), 2, 0);
  await writing;
  expect(done).toMatchObject({ keyId: 2, state: "done", etaMs: 0 });
  expect(names().filter((name) => before.includes(name))).toEqual([]);
  for (let n = 0; n < 50; n += 7) expect(await node.run("get", `k${n}`)).toContain(`${n}v`);
  await node.node.close();
});

test("rewrite: refused for plaintext before the cutover, a peer key, or a wrong rate", async () => {
  const { keys } = await openSingle({ encryption: "off" });
  await keys.bootstrap(fresh());
  await keys.rotate(fresh(), "peer", 0);
  await expect(keys.startRewrite(fresh(), 0, 0)).rejects.toThrow("REWRITE_BEFORE_CUTOVER");
  await expect(keys.startRewrite(fresh(), 5001, 0)).rejects.toThrow("CONTROL_KEY_PURPOSE");
  for (const change of [keys.startRewrite, keys.throttleRewrite])
    await expect(change(fresh(), 0, 2 ** 40 + 1)).rejects.toThrow("REWRITE_RATE");
});

test("rewrite: a log key loses its entries, and a purge fails if a copy remains", async () => {
  const node = await openSingle();
  await node.run("set", "k", "v");
  await node.keys.rotate(fresh(), "log", 0);
  await node.keys.startRewrite(fresh(), 2, 0);
  expect(await placesOf(node, 2)).not.toContain("log entry");
  vi.spyOn(node.replica.store.compactor, "clearControls").mockResolvedValue([1]);
  await expect(purgeWrappedKeys(clearing(node.replica), [2])).rejects.toThrow(
    "CLEARING_INCOMPLETE",
  );
});
