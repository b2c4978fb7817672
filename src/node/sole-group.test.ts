// Goal: however a cluster ends up with one group, that group is an ordinary database whose backup
// can be restored, and which can grow again.
// Method: whole nodes of several groups, which share one object store.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { problemsOf } from "../backup/read/restorable.ts";
import { timelinesAt } from "../backup/read/source.ts";
import { verifyTimeline } from "../backup/read/verify.ts";
import { backupOf, statusOf } from "../backup/write/testing/rig.ts";
import { thisBuild } from "../base/feature-level.ts";
import { allSlots, parseSlots } from "../base/slots.ts";
import { TestGroups } from "../cluster/testing/groups.ts";
import { closeAll, leaderOf, recover } from "../cluster/testing/nodes.ts";
import type { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { GroupSlots } from "../replica/shared/group-slots.ts";
import { listChanges } from "../state/keyspace/slots/group-list.ts";
import { SlotState } from "../state/keyspace/slots/state.ts";
import { convertDirectory } from "./open.ts";
import { atTime, BackupRig, replicaOf, shipped } from "./restore/testing/rig.ts";
import { fresh, smallOptions, type TestNode } from "./testing/harness.ts";

const isOrdinary = async ({ node, run }: TestNode): Promise<boolean> =>
  node.engine.slots.table === null &&
  (await run("eval", "return redis.call('select', 1)", "0")) === "+OK\r\n";

class Site extends TestGroups {
  readonly rig: BackupRig;

  constructor(rig = new BackupRig(new MemoryObjects())) {
    super();
    this.rig = rig;
    this.hasNumberedPlaces = true;
    onTestFinished(() => closeAll(this.nodes));
  }

  /** Adds a group, which knows all others, as the directory would arrange. */
  async grow(deps = this.rig.deps): Promise<void> {
    const added = this.nodes.length;
    const name = `${this.firstSlots === null ? "later" : "g"}${added}`;
    this.nodes[added] = await leaderOf([await this.prepare().open(name, this.rig.options, deps)]);
    await until(() => !replicaOf(this.nodes[added]).engine.slots.awaitsSetup);
    for (let group = 0; group < added; group++) {
      await this.list(group, added);
      await this.list(added, group);
    }
  }

  async list(at: number, group: number, removed = false): Promise<void> {
    const { slots } = this.nodes[at].node.engine;
    const cluster = Buffer.from(replicaOf(this.nodes[group]).place.cluster).toString("hex");
    const changes = listChanges(slots.rows, new Map([[group, { cluster, floor: 0, removed }]]));
    if (changes.length > 0) await slots.change(changes);
  }

  async move(from: number, to: number, slots: string): Promise<void> {
    const { cluster, engine } = this.nodes[from].node;
    await cluster?.slotsOf(from).begin(to, parseSlots(slots));
    const { rows } = engine.slots;
    await until(() => !new SlotState(rows).isMigrating && !rows.has("leftover"));
  }

  /** Makes the data of a single node the first group. */
  async attach(disk: MemoryDisk, name: string): Promise<TestNode> {
    await convert("attach", this.rig, disk);
    this.firstSlots = null;
    const cluster = this.prepare();
    cluster.disks.set(name, disk);
    this.nodes[0] = await cluster.start(name, this.rig.options, this.rig.deps);
    await recover(this.nodes[0], {});
    await this.nodes[0].node.joined;
    return leaderOf(this.nodes);
  }
}

function convert(how: "attach" | "detach", { options, deps }: BackupRig, disk: MemoryDisk) {
  const { destination: _, ...offline } = deps;
  return convertDirectory(how, { ...smallOptions, ...options }, { ...offline, disk }, true);
}

async function shrunk(survivor: number, removes = true, initialLevel = thisBuild.initialLevel) {
  const site = new Site();
  const deps = { ...site.rig.deps, build: { ...thisBuild, initialLevel } };
  await site.grow(deps);
  await replicaOf(site.nodes[0]).engine.users.configure(new Map(), "secret");
  await site.grow(deps);
  await site.nodes[0].run("set", "k", "before");
  await site.move(0, 1, allSlots);
  if (survivor === 0) await site.move(1, 0, allSlots);
  await pause(3000);
  const dividedMs = Date.now();
  await pause(11_000);
  if (removes) await site.list(survivor, 1 - survivor, true);
  await pause(1000);
  const timelines = site.nodes.map((node) => statusOf(node).timeline);
  const disk = site.clusters[survivor].disks.get(`g${survivor}`) as MemoryDisk;
  return { site, rig: site.rig, node: site.nodes[survivor], disk, timelines, dividedMs };
}

const verify = (rig: BackupRig, id?: string) =>
  rig.reading(async (all) => {
    const names = (await timelinesAt(all.source)).filter((one) => !id || one.timeline === id);
    const results = await Promise.all(names.map((name) => verifyTimeline(all.of(name), false)));
    return (await problemsOf(all.source, results, id !== undefined)).map(({ code }) => code);
  });

const plannedWith = (rig: BackupRig, id: string, more = {}) =>
  rig.planned({ timelines: [id], ...more }, async (cuts) => cuts.map((cut) => cut.timeline));

async function expectRestorable(rig: BackupRig, node: TestNode): Promise<void> {
  const value = `at ${Date.now()}`;
  await node.run("set", "k", value);
  await shipped(node);
  await rig.restored({ timelines: [statusOf(node).timeline] }, async (copy) => {
    expect(await copy.run("get", "k")).toContain(value);
    expect(await isOrdinary(copy)).toBe(true);
  });
  expect(await verify(rig)).toEqual([]);
}

test.each([0, 1])(
  "one group: group %i stays undivided in a recovery, and can grow",
  async (own) => {
    const { site, rig, node } = await shrunk(own);
    expect([await isOrdinary(node), node.node.status().clientMode]).toEqual([true, "cluster"]);
    await node.node.engine.identity.set(false);
    await site.clusters[own].storage.connect().recovery.close();
    await recover(node, {});
    expect(await isOrdinary(await leaderOf([node]))).toBe(true);
    await expectRestorable(rig, node);
    await node.node.engine.identity.set(true);
    await site.grow();
    await site.move(own, 2, "0-99");
    await pause(3000);
    expect(node.node.engine.slots.text).toBe("100-16383");
    expect(await plannedWith(rig, statusOf(node).timeline)).toHaveLength(2);
  },
);

test("one group: it writes no row that an earlier version misreads, until level 4", async () => {
  const { node, rig } = await shrunk(1, true, 3);
  await pause(10_000);
  expect([await isOrdinary(node), node.node.engine.slots.rows.has("owned")]).toEqual([false, true]);
  await node.node.keys.raiseLevel(fresh(), 4);
  await until(() => isOrdinary(node));
  await expectRestorable(rig, node);
});

test("one group: a group with all slots stays divided while another one exists", async () => {
  const { node, site } = await shrunk(1, false);
  await pause(100_000);
  expect(await isOrdinary(node)).toBe(false);
  expect(site.nodes.map((one) => statusOf(one).problem)).toEqual(["", ""]);
});

test.each([
  [0, true],
  [0, false],
  [1, true],
  [1, false],
])("one group: detached group %i (other removed: %s) backs up and grows", async (own, removes) => {
  const { site, rig, disk, timelines, dividedMs } = await shrunk(own, removes);
  await closeAll(site.nodes);
  await convert("detach", rig, disk);
  const single = await rig.open(disk);
  expect(await isOrdinary(single)).toBe(true);
  await expectRestorable(rig, single);
  expect(single.alarms.join()).not.toContain("timeline");
  await single.node.close();
  const next = new Site(rig);
  await expectRestorable(rig, await next.attach(disk, `g${own}`));
  await next.grow();
  await next.move(0, 1, "0-99");
  await pause(5000);
  const current = next.nodes.map((node) => statusOf(node).timeline);
  for (const id of current) expect(await plannedWith(rig, id)).toEqual(current);
  expect([await verify(rig), next.nodes[1].alarms]).toEqual([[], []]);
  expect(await plannedWith(rig, timelines[1], { target: atTime(dividedMs) })).toEqual(timelines);
});

test.each(["single node", "cluster"])("one group: a %s with the old rows heals", async (kind) => {
  // Earlier versions never deleted the row.
  const { change } = GroupSlots.prototype;
  const older = vi.spyOn(GroupSlots.prototype, "change");
  older.mockImplementation(async function (this: GroupSlots, changes) {
    return changes.every(({ name, to }) => name !== "owned" || to) && change.call(this, changes);
  });
  onTestFinished(() => older.mockRestore());
  const { site, rig, disk } = await shrunk(1);
  await closeAll(site.nodes);
  await convert("detach", rig, disk);
  const node = await (kind === "cluster" ? new Site(rig).attach(disk, "g1") : rig.open(disk));
  await shipped(node);
  const { timeline } = statusOf(node);
  expect([await isOrdinary(node), await plannedWith(rig, timeline)]).toEqual([false, [timeline]]);
  older.mockRestore();
  await until(() => isOrdinary(node));
  await expectRestorable(rig, node);
  await node.node.close();
});

test("one group: an old copy of a renumbered group is refused", async () => {
  const { site, rig, disk, node } = await shrunk(1);
  await node.node.checkpoint();
  const old = disk.fork({ kind: "kept" });
  await backupOf(node).takeBase();
  await closeAll(site.nodes);
  await convert("detach", rig, old);
  await expect(rig.open(old)).rejects.toThrow("BACKUP_AHEAD");
});

test("restore: no other timeline takes the place of the named one", async () => {
  const { site, rig, disk, timelines, dividedMs } = await shrunk(1, true);
  await closeAll(site.nodes);
  await expect(plannedWith(rig, timelines[0])).rejects.toThrow("BACKUP_TIMELINE_UNUSED");
  expect(await verify(rig, timelines[0])).toEqual(["BACKUP_TIMELINE_UNUSED"]);
  await convert("detach", rig, disk);
  const single = await rig.open(disk);
  await shipped(single);
  const { timeline } = statusOf(single);
  await single.node.close();
  const earlier = { target: atTime(dividedMs) };
  await expect(plannedWith(rig, timeline, earlier)).rejects.toThrow("BACKUP_TIME_UNAVAILABLE");
  const { objects } = rig.objects as MemoryObjects;
  for (const name of objects.keys()) if (name.includes(timelines[0])) objects.delete(name);
  expect(await plannedWith(rig, timelines[1])).toEqual([timelines[1]]);
  expect(await plannedWith(rig, "", { timelines: [] })).toEqual([timeline]);
});

test("verify: intact timelines that lack some slots fail, and the leader reports it", async () => {
  const site = new Site();
  const { destination: _, ...withoutBackup } = site.rig.deps;
  await site.grow();
  const [first] = site.nodes;
  await replicaOf(first).engine.users.configure(new Map(), "secret");
  await site.grow(withoutBackup);
  await site.move(0, 1, "0-99");
  await pause(110_000);
  expect(await verify(site.rig)).toEqual(["BACKUP_GROUPS_INCOMPLETE"]);
  expect(statusOf(first).problem).toContain("BACKUP_NOT_RESTORABLE");
  await site.move(1, 0, "0-99");
  await until(() => statusOf(first).problem === "");
});
