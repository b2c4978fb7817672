// Goal: a key procedure whose other side is permanently gone names an exit, and that exit works.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { caughtUp, openWithBackup } from "../backup/write/testing/rig.ts";
import type { StrongroomError } from "../base/errors.ts";
import { closeAll, TestCluster } from "../cluster/testing/nodes.ts";
import { replicaOf } from "../node/restore/testing/rig.ts";
import { settleSoleGroup } from "../node/sole-group.ts";
import { fresh, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { changeRows } from "./erasure/writes.ts";
import {
  certified,
  erase,
  eraseNow,
  shiftedClock,
  untilBlocked,
  untilState,
} from "./testing/erasing.ts";
import { Providers } from "./testing/providers.ts";

const keks = ["test:a", "test:b"];
const adviceOf = (work: Promise<unknown>) =>
  work.then(
    () => "none",
    (error: StrongroomError) => error.explain(),
  );

async function threeNodes() {
  const cluster = new TestCluster();
  const providers = new Providers();
  const nodes: TestNode[] = [];
  for (const name of "abc")
    nodes.push(await cluster.open(name, { keks }, { openKek: providers.open }));
  await nodes[0].run("set", "t:1", "secret");
  return { cluster, providers, nodes };
}

test.for([
  ["a retirement", ({ node }: TestNode) => node.keys.retire(fresh(), 2)],
  ["the removal of a KEK", ({ node }: TestNode) => node.keys.removeKek(fresh(), "test:a")],
] as const)("exits: a lost node holds up %s until it is removed", async ([, run]) => {
  const { cluster, nodes } = await threeNodes();
  const [a, b, c] = nodes;
  await cluster.kill(c);
  await b.node.keys.rotate(fresh(), "log", 0);
  expect(await adviceOf(run(b))).toContain("cluster remove");
  await b.node.cluster?.remove("c");
  expect(await run(b)).toMatchObject({ changed: true });
  await closeAll([a, b]);
});

test("exits: an erasure ends once a lost node is removed", async () => {
  const { cluster, nodes } = await threeNodes();
  const [a, b, c] = nodes;
  await cluster.kill(c);
  const id = await erase(a, "t:");
  expect(await untilBlocked(a, id, { ms: 0 })).toContain("cluster remove");
  await b.node.cluster?.remove("c");
  expect(JSON.parse(await certified(a, id)).groups[0].removedNodes).toHaveLength(1);
  await closeAll([a, b]);
});

test("exits: a cluster replaces KEKs whose service is gone", async () => {
  const { cluster, providers, nodes } = await threeNodes();
  const { keys } = nodes[1].node;
  for (const kek of providers.made.values()) kek.down = true;
  expect(await adviceOf(keys.rotate(fresh(), "log", 0))).toMatch(/keys rewrap|--without/);
  for (const { node } of nodes) await node.keys.configureKeks([...keks, "test:c"]);
  await keys.replaceKek(fresh(), "test:a", "test:c");
  await keys.removeKek(fresh(), "test:b");
  await keys.rotate(fresh(), "log", 0);
  await closeAll(nodes);
  const next = await cluster.open("c", { keks: ["test:c"] }, { openKek: providers.open });
  expect(await next.run("get", "t:1")).toContain("secret");
  await next.node.close();
});

async function withBackup() {
  const disk = new MemoryDisk();
  const objects = new MemoryObjects();
  const { shift, clock } = shiftedClock();
  const deps = { clock, openKek: new Providers().open };
  const open = (to: MemoryObjects) =>
    openWithBackup(disk, to, { keks, backupKeepMs: 1_800_000 }, deps);
  const one = await open(objects);
  await one.run("set", "t:1", "secret");
  await caughtUp(one);
  return { one, objects, shift, open };
}

test("exits: keys and KEKs can be replaced although the backup is gone", async () => {
  const { one, objects } = await withBackup();
  const { keys } = one.node;
  objects.fault = () => "down";
  await keys.rotate(fresh(), "log", 0);
  expect(await keys.retire(fresh(), 2)).toMatchObject({ changed: true });
  expect(await adviceOf(keys.removeKek(fresh(), "test:a"))).toContain("--ignore-backup");
  expect(await keys.removeKek(fresh(), "test:a", true)).toMatchObject({ changed: true });
});

test("exits: an erasure whose backup is gone ends with another destination", async () => {
  const { one, objects, shift, open } = await withBackup();
  const id = await eraseNow(one, "t:");
  objects.fault = () => "down";
  expect(await untilBlocked(one, id, shift)).toContain("another --backup");
  await one.node.close();
  expect(JSON.parse(await certified(await open(new MemoryObjects()), id)).erasures).toEqual([id]);
});

test.each([0, 1])("exits: a certificate lists a group that was removed (%i)", async (group) => {
  const { one, shift } = await withBackup();
  const id = await erase(one, "t:");
  await untilState(one, id, "expiring");
  const replica = replicaOf(one);
  const { erasures, engine } = replica;
  const row = erasures.get("erasure", id)!;
  await changeRows(replica, erasures.step("erasure", id, row, { ...row, groups: [0, 1] }));
  await engine.slots.change([
    { name: `group:${group}`, from: "", to: `${"ab".repeat(16)} 5001 removed` },
  ]);
  if (group === 0) await settleSoleGroup(replica);
  shift.ms += 1_800_000;
  const certificate = await certified(one, id);
  expect(JSON.parse(certificate).erasures).toEqual([id]);
  expect(certificate).toContain(`the files of group ${group}`);
});
