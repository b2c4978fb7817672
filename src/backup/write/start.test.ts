// Goal: no new database takes the place of a lost one, however its destination fails, and a new one
// still comes up by itself.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../cluster/testing/nodes.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects, type ObjectFault } from "../../platform/testing/memory-objects.ts";
import { pause } from "../../platform/testing/wait.ts";
import { backupDeps, backupOptions, caughtUp, eventsOf, openWithBackup } from "./testing/rig.ts";

const waits = { awaitsDestination: true };

function failing(fault: ObjectFault, objects = new MemoryObjects()): MemoryObjects {
  objects.fault = () => fault;
  return objects;
}

test.for(["down", "refused"] as const)(
  "new database: it waits for a destination that is %s, and then finds the lost one",
  async (fault) => {
    const objects = new MemoryObjects();
    const lost = await openWithBackup(new MemoryDisk(), objects);
    await caughtUp(lost);
    await lost.node.close();
    const alarms: string[] = [];
    const deps = { ...waits, alarm: (event: string) => void alarms.push(event) };
    const opening = openWithBackup(new MemoryDisk(), failing(fault, objects), {}, deps);
    const refusal = expect(opening).rejects.toThrow("BACKUP_AHEAD");
    await pause(120_000);
    expect(new Set(alarms)).toEqual(new Set(["backup-waits"]));
    objects.fault = () => null;
    await refusal;
  },
);

test("new database: it is created once its bucket exists", async () => {
  const objects = failing("refused");
  const opening = openWithBackup(new MemoryDisk(), objects, {}, waits);
  await pause(10_000);
  objects.fault = () => null;
  await caughtUp(await opening);
});

test("new database: it is created at once if only uploads fail, or on request", async () => {
  const full = new MemoryObjects();
  full.fault = (call) => (call === "create" ? "full" : null);
  const nodes = [
    await openWithBackup(new MemoryDisk(), full, {}, waits),
    await openWithBackup(new MemoryDisk(), failing("down"), { backupNewTimeline: true }, waits),
  ];
  expect(nodes.flatMap(eventsOf)).not.toContain("backup-waits");
});

test("new database: the library, a required backup and a stop request end the wait", async () => {
  const open = (options: object, deps: object) =>
    openWithBackup(new MemoryDisk(), failing("down"), options, deps);
  await expect(open({}, {})).rejects.toThrow("DESTINATION_UNREACHABLE");
  await expect(open({ backupRequired: true }, waits)).rejects.toThrow("DESTINATION_UNREACHABLE");
  const endMs = Date.now() + 10_000;
  const stopping = (): boolean => Date.now() > endMs;
  await expect(open({}, { ...waits, stopping })).rejects.toThrow("NODE_STOPPING");
});

test("new database: a waiting founder joins the cluster that another one creates", async () => {
  const cluster = new TestCluster();
  const waiting = cluster.open("a", backupOptions, { ...backupDeps(failing("down")), ...waits });
  await pause(10_000);
  const founder = await cluster.open("b", backupOptions, backupDeps(new MemoryObjects()));
  const joiner = await waiting;
  onTestFinished(async () => {
    for (const { node } of [joiner, founder]) await node.close();
  });
  expect(joiner.node.status().clusterId).toBe(founder.node.status().clusterId);
});
