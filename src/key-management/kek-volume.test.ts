// Goal: a KEK whose volume hangs is unavailable, but neither missing nor removed, and the node
// keeps serving and names the volume.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { systemDeps } from "../crypto/kek/deps.ts";
import { openKek } from "../crypto/kek/open.ts";
import { readSecretText } from "../crypto/kek/secrets.ts";
import { fresh, openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryVolumes } from "../platform/testing/memory-volumes.ts";
import { pause } from "../platform/testing/wait.ts";

function keyFiles() {
  const volumes = new MemoryVolumes();
  volumes.files.set("/old/kek", Buffer.alloc(32, 1)).set("/new/kek", Buffer.alloc(32, 2));
  const open = (spec: string) => openKek(spec, { ...systemDeps(), volumes });
  const deps = { volumes, openKek: open, checksKeks: true };
  const start = () => openTestNode(new MemoryDisk(), { keks: ["file:/old/kek"] }, deps);
  return { volumes, open, start };
}

const unavailable = /KEK_UNAVAILABLE.*the volume of \/\w+\/kek does not respond/;

test("KEK volume: a hang is reported once, fails a rotation, and leaves no trace", async () => {
  const { volumes, start } = keyFiles();
  const { node, alarms } = await start();
  const stalls = () => alarms.filter((one) => JSON.stringify(one).includes("volume-stalled"));
  await pause(30_000);
  expect(stalls()).toEqual([]);
  const resume = volumes.hang("/old");
  await pause(60_000);
  expect([node.metrics().stalledVolumes, stalls().length]).toEqual([["/old/kek"], 1]);
  expect(node.keys.keyring().keks).toMatchObject([{ reason: expect.stringMatching(unavailable) }]);
  const { keys } = node.keys.keyring();
  await expect(node.keys.rotate(fresh(), "storage", 0)).rejects.toThrow(unavailable);
  resume();
  await pause(20_000);
  expect(node.metrics().stalledVolumes).toEqual([]);
  expect(node.keys.keyring().keys).toHaveLength(keys.length);
  expect(node.keys.keyring().keks).toMatchObject([{ healthy: true }]);
  expect(Buffer.concat(volumes.yielded).every((byte) => byte === 0)).toBe(true);
  await node.close();
});

test("KEK volume: a reload keeps the old KEK if the new one does not respond", async () => {
  const { volumes, start } = keyFiles();
  const { node } = await start();
  const ids = () => node.keys.keyring().keks.map(({ id }) => id);
  const before = ids();
  const resume = volumes.hang("/new");
  await expect(node.keys.configureKeks(["file:/new/kek"])).rejects.toThrow(unavailable);
  resume();
  await pause(20_000);
  expect(ids()).toEqual(before);
  await node.close();
});

test("KEK volume: a start waits until it responds", async () => {
  const { volumes, start } = keyFiles();
  void pause(30_000).then(volumes.hang("/old"));
  await (await start()).node.close();
});

test("KEK volume: a KEK that is closed while its file is read wraps nothing", async () => {
  const kek = await keyFiles().open("file:/old/kek");
  const wrapping = kek.wrap(Buffer.alloc(32), Buffer.alloc(21));
  kek.close();
  await expect(wrapping).rejects.toThrow("has been closed");
});

test("KEK volume: credentials that do not respond are not refused credentials", async () => {
  const { volumes } = keyFiles();
  volumes.hang("/old");
  await expect(readSecretText(volumes, "/old/kek")).rejects.toThrow(unavailable);
});
