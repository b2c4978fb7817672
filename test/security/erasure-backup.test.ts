// Goal: a restore or an export to a time before an erasure has no key with its prefix, and after
// the certificate the backup has no deleted data.
// Method: random commands write unique markers. The independent reader decrypts the restored
// directory, and every base and entry of the backup.
// @module-tag python
import { expect, onTestFinished, test } from "vitest";
import {
  certified,
  erase,
  eraseNow,
  untilState,
} from "../../src/key-management/testing/erasing.ts";
import { exportRdb } from "../../src/node/restore/export.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "../../src/node/restore/testing/rig.ts";
import { SecondSite } from "../../src/node/standby/testing/site.ts";
import { smallOptions, type TestNode } from "../../src/node/testing/harness.ts";
import type { ObjectStore } from "../../src/platform/objects/objects.ts";
import { openObjectStore } from "../../src/platform/objects/open.ts";
import { chooser } from "../../src/platform/testing/chooser.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../src/platform/testing/memory-objects.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { bothLayers } from "../../src/storage/store/testing/outer-layer.ts";
import { kekBytes, Markers, openMarkersKek } from "../support/markers.ts";
import { startMinio } from "../support/minio.ts";
import { temporaryFolder } from "../support/server.ts";

const none = "*0\r\n";
const indexOf = ({ node }: TestNode): number => node.status().appliedIndex;

async function begin(seed: number, count: number, objects: ObjectStore = new MemoryObjects()) {
  const rig = new BackupRig(objects, openMarkersKek);
  const markers = new Markers(chooser(seed));
  const node = await rig.open(new MemoryDisk());
  await shipped(node);
  await markers.write(node.run, count);
  await pause(5);
  return { rig, markers, node };
}

async function exported(rig: BackupRig, index: number): Promise<string> {
  const disk = new MemoryDisk();
  await rig.planned({ target: atIndex(index) }, (cuts, deps) =>
    exportRdb({ ...smallOptions, cuts, file: "/dump.rdb", dialect: "redis" }, { ...deps, disk }),
  );
  return disk.readFile("/dump.rdb").toString("latin1");
}

test("erasure: no restore or export undoes it, and a later use of the prefix stays", async () => {
  const { rig, markers, node } = await begin(4, sized(1000, 10_000));
  const before = indexOf(node);
  await untilState(node, await erase(node, "tenant:"), "expiring");
  const kept = await markers.kept(node.run);
  await node.run("set", "tenant:again", "v");
  const after = indexOf(node);
  await shipped(node);
  await node.node.close();

  const disk = await rig.restore({ target: atIndex(before) });
  const found = await markers.foundOn(disk);
  expect(found.text).not.toContain("tenant:");
  expect(found.markers).toEqual(kept);
  expect(await exported(rig, before)).toMatch(/^(?!.*tenant:).*<m/s);
  expect(await exported(rig, after)).toContain("tenant:again");
  // From the request, through the search, to the middle of the cycle.
  for (const index of sized(
    [1, 3, 9],
    Array.from({ length: after - before - 1 }, (_, n) => n + 1),
  ))
    await rig.restored({ target: atIndex(before + index) }, async (restored) => {
      expect(await restored.run("keys", "tenant:*"), `entry ${index}`).toBe(none);
      const [{ id }] = (await restored.node.erasure.status("")).erasures;
      await certified(restored, id);
      expect(await markers.kept(restored.run)).toEqual(kept);
    });
  const again = await rig.restored({}, ({ run }) => run("keys", "tenant:*"));
  expect(again).toContain("tenant:again");
});

test("erasure: one in a later timeline holds for the old timeline on request", async () => {
  const { rig, node } = await begin(5, 200);
  const { timeline = "" } = node.node.status().backup ?? {};
  expect(await node.run("keys", "tenant:*")).not.toBe(none);
  await node.node.close();
  const next = await rig.open(await rig.restore());
  await untilState(next, await erase(next, "tenant:"), "expiring");
  const { timeline: later = "" } = next.node.status().backup ?? {};
  await next.node.close();
  const timelines = [timeline];
  await expect(rig.restore({ timelines })).rejects.toThrow("RESTORE_FOREIGN_ERASURE");
  const request = { timelines, foreignErasures: { apply: [later], ignore: [] } };
  expect(await rig.restored(request, ({ run }) => run("keys", "tenant:*"))).toBe(none);
});

test("erasure: a standby's files keep no deleted marker, key name or retired key", async () => {
  const objects = new MemoryObjects();
  const { markers, node } = await begin(7, sized(1000, 10_000), objects);
  const site = new SecondSite(objects.objects, openMarkersKek).start();
  await site.reach(node);
  const old = [...replicaOf(node).control.keys.values()]
    .filter(({ purpose }) => purpose === "storage" || purpose === "log")
    .map(({ wrappedKeys }) => Buffer.from(wrappedKeys[0].bytes));
  await untilState(node, await erase(node, "tenant:"), "expiring");
  const kept = await markers.kept(node.run);
  await site.reach(node);
  await Promise.all([node.node.close(), site.stop()]);
  const files = site.disk.contents();
  const all = Buffer.concat([...bothLayers(files, [kekBytes]).values()]);
  expect(old.filter((key) => all.includes(key) || all.includes(key.toString("base64")))).toEqual(
    [],
  );
  const found = await markers.foundOn(site.disk, "data/standby/1");
  expect(found.text).not.toContain("tenant:");
  expect(found.markers).toEqual(kept);
});

async function eraseFromBackup(objects: ObjectStore): Promise<void> {
  const { markers, node } = await begin(6, sized(1000, 20_000), objects);
  await node.node.rotate("storage");
  await markers.write(node.run, 300);
  await pause(5);
  await certified(node, await eraseNow(node, "tenant:"));
  const kept = await markers.kept(node.run);
  await node.node.close();
  const found = await markers.foundInBackup(objects);
  expect(found.markers).toEqual(kept);
  expect(found.text).not.toContain("tenant:");
}

test("erasure: after the certificate, a directory has no deleted marker", () =>
  eraseFromBackup(openObjectStore(temporaryFolder(), { environment: {} })));

test("erasure: the same holds for a bucket", { tags: "minio" }, async () => {
  const minio = await startMinio();
  onTestFinished(() => minio.close());
  await eraseFromBackup(minio.open(await minio.bucket()));
});
