// Goal: a restore brings back no KEK that the database has removed, and refuses no other KEK.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import type { NodeDeps } from "../open.ts";
import { fresh } from "../testing/harness.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "./testing/rig.ts";

const [a, b, c] = ["test:a", "test:b", "test:c"];
const refusal = (id: string) => `[RESTORE_KEK_REMOVED] ${id}`;

/** A database with the KEKs a and b, and the index of a state from its beginning. */
async function begin(deps: NodeDeps = {}) {
  const objects = new MemoryObjects();
  const rig = Object.assign(new BackupRig(objects), { keks: [a, b] });
  const disk = new MemoryDisk();
  const node = await rig.open(disk, {}, deps);
  onTestFinished(() => node.node.close());
  const write = async (): Promise<number> => {
    await node.run("incr", "n");
    await shipped(node);
    return node.node.status().appliedIndex;
  };
  const restore = (keks: string[], index?: number, cluster = false) =>
    Object.assign(new BackupRig(objects), { keks }).restore({
      cluster,
      ...(index !== undefined && { target: atIndex(index) }),
    });
  const early = await write();
  const { backup } = replicaOf(node);
  return { objects, rig, disk, node, keys: node.node.keys, backup, write, restore, early };
}

test.for([false, true])("a removed KEK is refused before the download (base: %s)", async (base) => {
  const { objects, keys, backup, write, restore, early } = await begin();
  await keys.removeKek(fresh(), a);
  if (base) for (let n = 0; n < 2; n++) await backup?.takeBase();
  const late = await write();
  objects.fault = (call, name) => (call === "get" && name.includes("/data/") ? "down" : null);
  for (const index of [early, late, undefined])
    for (const cluster of [false, true])
      await expect(restore([b, a], index, cluster)).rejects.toThrow(refusal(a));
  objects.fault = () => null;
  for (const index of [early, undefined]) await restore([b, c], index);
});

test("a removal from before the oldest base backup is found in the key history", async () => {
  const { keys, backup, write, restore } = await begin();
  await keys.removeKek(fresh(), a);
  await backup?.prune(Number.POSITIVE_INFINITY);
  const earlier = await write();
  await write();
  for (const index of [earlier, undefined])
    await expect(restore([a, b], index)).rejects.toThrow(refusal(a));
  await restore([b, c]);
});

test("a manifest without wrapped keys hides no later removal", async () => {
  const { keys, backup, restore, early } = await begin({
    build: { ...thisBuild, initialLevel: 1 },
  });
  await keys.removeKek(fresh(), a);
  await backup?.takeBase();
  await expect(restore([a, b], early)).rejects.toThrow(refusal(a));
});

test("a KEK that was added again is allowed, even for a time without it", async () => {
  const { keys, backup, write, restore, early } = await begin();
  await keys.removeKek(fresh(), a);
  const without = await write();
  await keys.addKek(fresh(), a);
  await backup?.takeBase();
  await write();
  for (const index of [early, without, undefined])
    for (const keks of [[a], [a, b, c]]) await restore(keks, index);
});

test("a KEK that came and went between two later base backups is refused", async () => {
  const { keys, backup, write, restore, early } = await begin();
  await backup?.takeBase();
  await keys.configureKeks([a, b, c]);
  await keys.addKek(fresh(), c);
  await keys.removeKek(fresh(), c);
  await write();
  await backup?.takeBase();
  await expect(restore([a, c], early)).rejects.toThrow(refusal(c));
});

test("a removal in a gap of the backup is refused", async () => {
  const { rig, disk, node, restore, early } = await begin();
  await node.node.close();
  const alone = await rig.openAlone(disk);
  await alone.node.keys.removeKek(fresh(), a, true);
  await alone.node.close();
  const again = await rig.open(disk, { keks: [b] });
  await shipped(again);
  expect(again.node.status().backup?.gaps).toBe(1);
  await again.node.close();
  await expect(restore([a, b], early)).rejects.toThrow(refusal(a));
});

test("a KEK whose key objects have not arrived does not count as removed", async () => {
  const { objects, backup, restore, early } = await begin();
  await backup?.takeBase();
  for (const [name, bytes] of objects.objects)
    if (name.includes("/keys/") && bytes.includes(a)) objects.objects.delete(name);
  for (const index of [early, undefined]) await restore([a, b], index);
});
