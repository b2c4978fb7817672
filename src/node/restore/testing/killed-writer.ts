/**
 * A kill leaves the destination as it is between two calls. So this test holds up each call of a
 * writer that changes something, and meanwhile checks and restores the backup.
 * @module
 */
import { expect } from "vitest";
import { overviewOf } from "../../../backup/read/overview.ts";
import { timelinesAt } from "../../../backup/read/source.ts";
import { verifyTimeline } from "../../../backup/read/verify.ts";
import { TurnQueue } from "../../../base/turn-queue.ts";
import type { ObjectStore } from "../../../platform/objects/objects.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { sized } from "../../../platform/testing/sized.ts";
import type { TestNode } from "../../testing/harness.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "./rig.ts";

/** Runs `before` ahead of each change, and lets no other change happen meanwhile. */
function heldUp(objects: ObjectStore, before: (name: string) => Promise<void>): ObjectStore {
  const turns = new TurnQueue();
  const held = <T>(name: string, change: () => Promise<T>): Promise<T> =>
    turns.run(() => before(name).then(change));
  return {
    url: objects.url,
    create: (name, bytes, options) => held(name, () => objects.create(name, bytes, options)),
    delete: (name, options) => held(name, () => objects.delete(name, options)),
    get: (name, options) => objects.get(name, options),
    list: (prefix, options) => objects.list(prefix, options),
    folders: (prefix, options) => objects.folders(prefix, options),
    oldVersions: (prefix, options) => objects.oldVersions(prefix, options),
    space: (directory, options) => objects.space(directory, options),
    close: () => {},
  };
}

/** @returns the indexes of the first and the last state of each listed period. */
function listedEnds(rig: BackupRig): Promise<number[]> {
  return rig.reading(async (timelines) => {
    const [name] = await timelinesAt(timelines.source);
    const overview = name === undefined ? null : await overviewOf(timelines.of(name));
    if (overview === null || overview.base === null) return [];
    expect((await verifyTimeline(overview.reader, true)).problems).toEqual([]);
    return overview.periods.flatMap(({ from, to }) => [from.index, to.index]);
  });
}

export async function killedWriterTest(objects: ObjectStore): Promise<void> {
  const rig = new BackupRig(objects);
  /** The index after each increment. */
  const increments: number[] = [];
  const restored: { index: number; reply: string }[] = [];
  const failures: unknown[] = [];
  let steps = 0;
  const check = async (): Promise<void> => {
    const ends = await listedEnds(rig);
    for (const index of ++steps % sized(8, 1) === 0 ? ends : []) {
      const read = (node: TestNode) => node.run("incrby", "n", "0");
      restored.push({ index, reply: await rig.restored({ target: atIndex(index) }, read) });
    }
  };
  const destination = heldUp(objects, async (name) => {
    if (name.includes("/")) await check().catch((error) => failures.push(error));
  });
  const node = await rig.open(new MemoryDisk(), { backupIntervalMs: 60_000 }, { destination });
  const replica = replicaOf(node);
  const { backup, machine, databases } = replica;
  replica.afterEntry(() => {
    const hasNext = databases.database(0).exists(Buffer.from(`done${increments.length}`));
    if (hasNext) increments.push(machine.appliedIndex);
  });
  const increment = () => node.exec(["incr", "n"], ["set", `done${increments.length}`, "1"]);
  await increment();
  const first = await backup?.takeBase();
  await increment();
  await backup?.prune(first?.timeMs ?? 0);
  await increment();
  await backup?.prune(Number.POSITIVE_INFINITY);
  await shipped(node);
  await node.node.close();
  expect([failures, increments.length]).toEqual([[], 3]);
  expect(steps).toBeGreaterThan(30);
  expect(restored.length).toBeGreaterThan(4);
  for (const { index, reply } of restored)
    expect(reply).toBe(`:${increments.filter((one) => one <= index).length}\r\n`);
}
