// Goal: a restored database keeps the original's policies unless it is given others, and the
// restore names the key that the original's audit log needs.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { closeAll, TestCluster } from "../../cluster/testing/nodes.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { policiesOf } from "../../replica/policies.ts";
import { dayMs } from "../../settings/spec.ts";
import { fresh, smallOptions, type TestNode } from "../testing/harness.ts";
import { restore } from "./restore.ts";
import { BackupRig, replicaOf, shipped } from "./testing/rig.ts";

const defaults = { keepMs: 7 * dayMs, eraseWithinMs: undefined, rotateAfter: [] };
const given = { backupKeepMs: 30 * dayMs, eraseWithinMs: 60 * dayMs, rotateAfter: ["1h", "1gb"] };
const stored = { keepMs: 30 * dayMs, eraseWithinMs: 60 * dayMs, rotateAfter: ["1h", "1gb"] };

/** Runs a node until its policies are in the backup. @returns those that it has used. */
async function run(rig: BackupRig, disk: MemoryDisk, options: Partial<NodeOptions> = {}) {
  const node = await rig.open(disk, options);
  const policies = policiesOf(replicaOf(node));
  await pause(1000);
  await shipped(node);
  await node.node.close();
  return policies;
}

test("inheritance: the policies outlast restarts, until an option replaces one", async () => {
  const rig = new BackupRig(new MemoryObjects());
  await run(rig, new MemoryDisk(), given);
  const disk = await rig.restore();
  expect([await run(rig, disk), await run(rig, disk)]).toEqual([stored, stored]);
  const edited = { ...stored, eraseWithinMs: 90 * dayMs };
  expect(await run(rig, disk, { eraseWithinMs: 90 * dayMs })).toEqual(edited);
  expect(await run(rig, disk)).toEqual({ ...stored, eraseWithinMs: undefined });
});

test("inheritance: the restored node prunes, erases and rotates by them", async () => {
  const rig = new BackupRig(new MemoryObjects());
  await run(rig, new MemoryDisk(), { ...given, rotateAfter: ["log:20writes"] });
  const copy = await rig.open(await rig.restore());
  onTestFinished(() => copy.node.close());
  const { backup, control, erasures } = replicaOf(copy);
  await until(() => erasures.summary?.deadlineMs === 60 * dayMs);
  expect(backup?.keepMs).toBe(30 * dayMs);
  const key = control.active("log");
  for (let n = 0; n < 20; n++) await copy.run("incr", "n");
  await until(() => control.active("log")?.id !== key?.id);
});

test.each([
  [90, /erasure-late.*ERASE_DEADLINE_SHORT/],
  [50, /^$/],
])(
  "inheritance: a deadline of 60d beside backup-keep %id has the alarms %s",
  async (days, text) => {
    const rig = new BackupRig(new MemoryObjects());
    await run(rig, new MemoryDisk(), given);
    const copy = await rig.open(await rig.restore(), { backupKeepMs: days * dayMs });
    onTestFinished(() => copy.node.close());
    await pause(5000);
    expect(copy.alarms.splice(0).join()).toMatch(text);
  },
);

test("inheritance: an option that was removed from the original is not inherited", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = new MemoryDisk();
  await run(rig, disk, given);
  expect(await run(rig, disk)).toEqual(defaults);
  expect(await run(rig, await rig.restore())).toEqual(defaults);
});

test("inheritance: an upgraded cluster stores the longest period of its nodes", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const cluster = new TestCluster();
  const deps = { ...rig.deps, build: { ...thisBuild, initialLevel: 5 } };
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  for (const [name, days] of Object.entries({ a: 1, b: 30, c: 2 }))
    nodes.push(await cluster.open(name, { ...rig.options, backupKeepMs: days * dayMs }, deps));
  const restored = async () => {
    await pause(2000);
    await shipped(nodes[0]);
    return rig.restored({}, (copy) => policiesOf(replicaOf(copy)));
  };
  expect(await restored()).toEqual(defaults);
  await nodes[0].node.keys.raiseLevel(fresh(), 6);
  expect(await restored()).toEqual({ ...defaults, keepMs: 30 * dayMs });
});

test("inheritance: a restore returns the audit key that it replaces", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const original = await rig.open(new MemoryDisk());
  await shipped(original);
  const { auditKey } = original.node.status();
  await original.node.close();
  const disk = new MemoryDisk();
  const [{ earlierAuditKey }] = await rig.planned({}, (cuts, deps) =>
    restore({ ...smallOptions, cluster: false, cuts }, { ...deps, disk }),
  );
  const copy = await rig.openAlone(disk);
  onTestFinished(() => copy.node.close());
  expect(earlierAuditKey).toBe(auditKey);
  expect(copy.node.status().auditKey).not.toBe(auditKey);
});
