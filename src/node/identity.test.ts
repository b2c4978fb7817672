// Goal: the mode that clients detect changes only when the operator asks for it, whichever way the
// data becomes a cluster.
// Method: whole nodes. A cluster without `groups` writes no row, like those of earlier versions.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { parseSlots } from "../base/slots.ts";
import { TestGroups } from "../cluster/testing/groups.ts";
import { closeAll, inStep, leaderOf, recover, TestCluster } from "../cluster/testing/nodes.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { SlotState } from "../state/keyspace/slots/state.ts";
import { beginMigration } from "../state/keyspace/slots/steps.ts";
import { convertDirectory } from "./open.ts";
import { BackupRig, shipped } from "./restore/testing/rig.ts";
import { fresh, smallOptions, type TestNode } from "./testing/harness.ts";

const modeOf = ({ node }: TestNode) => node.status().clientMode;
const someSlots = parseSlots("0-9");

async function founded(...given: Parameters<TestGroups["add"]>) {
  const groups = new TestGroups();
  groups.firstSlots = null;
  await groups.add(...given);
  const [first] = groups.nodes;
  await first.run("set", "k", "v");
  return { groups, cluster: groups.clusters[0], first, engine: first.node.engine };
}

test.each([
  [undefined, "standalone"],
  [true, "cluster"],
])("identity: founded with %s, all nodes stay %s despite their flags", async (flag, mode) => {
  const { cluster, first } = await founded({ clusterEnabled: flag });
  const second = await cluster.open("b", { clusterEnabled: !flag });
  await inStep([first, second]);
  expect([first, second].map(modeOf)).toEqual([mode, mode]);
  await first.node.close();
  await (await leaderOf([second])).run("set", "k", "w");
  expect(modeOf(second)).toBe(mode);
  await second.node.close();
});

test("identity: a group that older nodes may join is standalone only on request", async () => {
  const { first, engine } = await founded({}, { build: { ...thisBuild, initialLevel: 2 } });
  await expect(engine.identity.set(false)).rejects.toThrow("strongroom upgrade");
  await first.node.keys.raiseLevel(fresh(), 3);
  expect(modeOf(first)).toBe("cluster");
  await engine.identity.set(false);
  expect(modeOf(first)).toBe("standalone");
  await first.node.close();
});

test("identity: slots migrate only in cluster mode, which then stays", async () => {
  const { groups, first, engine } = await founded();
  await groups.add();
  const migrate = () => first.node.cluster?.slotsOf(0).begin(1, someSlots);
  await expect(migrate()).rejects.toThrow("SLOTS_STANDALONE");
  await engine.identity.set(true);
  await migrate();
  await expect(engine.identity.set(false)).rejects.toThrow("several groups");
  await closeAll(groups.nodes);
});

test("identity: of a migration and a concurrent change, only the first succeeds", async () => {
  const { first, engine } = await founded({ clusterEnabled: true });
  const { slots, identity } = engine;
  const begin = () => slots.change(beginMigration(new SlotState(slots.rows), 1, someSlots));
  expect(await Promise.all([identity.set(false), begin()])).toEqual([undefined, false]);
  await identity.set(true);
  await expect(Promise.all([begin(), identity.set(false)])).rejects.toThrow("several groups");
  await first.node.close();
});

test.for([
  ["a single node", "attach", undefined, "standalone"],
  ["a single node", "attach", true, "cluster"],
  ["a single node", "restore-member", undefined, "standalone"],
  ["an older cluster", "restore-member", false, "cluster"],
  ["an older cluster", "restore attach", undefined, "cluster"],
  ["an older cluster", "detach attach", undefined, "cluster"],
  ["an older cluster", "detach attach", false, "standalone"],
] as const)("identity: %s, after %s with %s, is %s", async ([origin, steps, flag, mode]) => {
  const rig = new BackupRig(new MemoryObjects());
  const older = new TestCluster();
  let disk = new MemoryDisk();
  older.disks.set("a", disk);
  const original = await (origin === "a single node"
    ? rig.open(disk, { nodeId: "a" })
    : older.open("a", rig.options, rig.deps));
  await original.run("set", "k", "v");
  await shipped(original);
  await original.node.close();
  const options: Partial<NodeOptions> = { ...rig.options, clusterEnabled: flag };
  const { destination: _, ...deps } = rig.deps;
  for (const step of steps.split(" "))
    if (step === "attach" || step === "detach")
      await convertDirectory(step, { ...smallOptions, ...options }, { ...deps, disk });
    else disk = await rig.restore({ cluster: step === "restore-member", nodeId: "a" });
  const cluster = new TestCluster();
  cluster.disks.set("a", disk);
  const member = await cluster.start("a", options, deps);
  await recover(member, { nodes: 1, ignoresBackup: true });
  await member.node.joined;
  expect(modeOf(member)).toBe(mode);
  await member.node.close();
});
