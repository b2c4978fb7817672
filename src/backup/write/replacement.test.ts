// Goal: a database that was restored elsewhere while it was down does not serve again, and no test
// copy keeps a healthy one down.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import type { OpenKek } from "../../crypto/kek/kek-set.ts";
import type { NodeDeps } from "../../node/open.ts";
import { BackupRig, replicaOf, shipped } from "../../node/restore/testing/rig.ts";
import type { TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { eventsOf, statusOf } from "./testing/rig.ts";

const alarm = "backup-restored-elsewhere";

/** Two sites, each with its own connection to one destination. */
function sites() {
  const objects = new MemoryObjects();
  const first = new BackupRig(objects);
  const second = new BackupRig(new MemoryObjects(objects.objects));
  const started: TestNode[] = [];
  onTestFinished(() => closeAll(started));
  const written = async (opening: Promise<TestNode>): Promise<TestNode> => {
    const node = await opening;
    started.push(node);
    await node.run("incr", "n");
    await shipped(node);
    return node;
  };
  const copyOf = async (timeline: string): Promise<TestNode> => {
    await pause(1000);
    const disk = await second.restore({ timelines: [timeline] });
    const copy = await written(second.open(disk));
    await pause(1000);
    return copy;
  };
  return { objects, first, started, written, copyOf };
}

async function single() {
  const { objects, first, written, copyOf } = sites();
  let disk = new MemoryDisk();
  const start = (options: Partial<NodeOptions> = {}, deps: NodeDeps = {}) =>
    written(first.open(disk, options, deps));
  const original = await start();
  const { timeline } = statusOf(original);
  const cutPower = async ({ node }: TestNode): Promise<void> => {
    objects.fault = () => "down";
    disk = disk.fork({ kind: "kept" });
    await node.close();
    objects.fault = () => null;
  };
  const startOffline = (): Promise<TestNode> => {
    objects.fault = () => "down";
    return first.open(disk).finally(() => {
      objects.fault = () => null;
    });
  };
  return { objects, first, original, timeline, start, startOffline, cutPower, copyOf };
}

test("replacement: a single node is refused, until the operator overrules that once", async () => {
  const { objects, original, timeline, start, cutPower, copyOf } = await single();
  await cutPower(original);
  const copy = await copyOf(timeline);
  await expect(start()).rejects.toThrow(`[BACKUP_REPLACED] timeline ${statusOf(copy).timeline}`);
  // Neither the refused start nor a single SlowDown hides the evidence.
  let failures = 1;
  objects.fault = () => (failures-- > 0 ? "down" : null);
  await expect(start()).rejects.toThrow("BACKUP_REPLACED");
  await pause(20_000);
  const overruled = await start({ backupNewTimeline: true });
  await pause(1000);
  await overruled.node.close();
  const next = await start();
  expect([eventsOf(overruled), eventsOf(next)]).toEqual([[], []]);
});

test("replacement: a node that waits for its key service is down", async () => {
  const { first, original, timeline, start, cutPower, copyOf } = await single();
  await cutPower(original);
  const service = Promise.withResolvers<void>();
  const openKek: NodeDeps["openKek"] = (...given) =>
    service.promise.then(() => (first.deps.openKek as OpenKek)(...given));
  const starting = start({}, { openKek });
  await copyOf(timeline);
  service.resolve();
  await expect(starting).rejects.toThrow("BACKUP_REPLACED");
});

test("replacement: a refusal outlasts an outage of the destination, but not the copy", async () => {
  const { original, timeline, start, cutPower, copyOf, startOffline } = await single();
  await cutPower(original);
  const copy = await copyOf(timeline);
  await expect(start()).rejects.toThrow("BACKUP_REPLACED");
  await expect(startOffline()).rejects.toThrow(/BACKUP_REPLACED.*an earlier start/);
  await copy.node.close();
  await pause(20_000);
  const back = await start();
  await back.node.close();
  const offline = await startOffline();
  expect(await offline.run("get", "n")).toBe("$1\r\n2\r\n");
  await offline.node.close();
});

test("replacement: it counts after pruning, and after it has been restored in turn", async () => {
  const { original, timeline, start, cutPower, copyOf } = await single();
  await cutPower(original);
  const copy = await copyOf(timeline);
  await replicaOf(copy).backup?.prune(Date.now());
  await expect(start()).rejects.toThrow("BACKUP_REPLACED");
  const { timeline: ofCopy } = statusOf(copy);
  await copy.node.close();
  const back = await copyOf(ofCopy);
  await expect(start()).rejects.toThrow(statusOf(back).timeline);
});

test("replacement: a staging copy that began beside the original does not count", async () => {
  const { original, timeline, start, cutPower, copyOf } = await single();
  const staging = await copyOf(timeline);
  await replicaOf(staging).backup?.prune(Date.now());
  // Only the records of the idle original show that it was running.
  await pause(15_000);
  await cutPower(original);
  await pause(60_000);
  const restarted = await start();
  await pause(1000);
  expect(eventsOf(restarted)).toEqual([]);
});

test("replacement: a copy is not replaced by another copy of its original", async () => {
  const { first, written, copyOf } = sites();
  const { timeline } = statusOf(await written(first.open(new MemoryDisk())));
  const disk = await first.restore();
  await (await written(first.open(disk))).node.close();
  await copyOf(timeline);
  expect(eventsOf(await written(first.open(disk)))).toEqual([]);
});

test("replacement: a finished test restore does not count", async () => {
  const { original, timeline, start, copyOf } = await single();
  await original.node.close();
  await pause(20_000);
  const trial = await copyOf(timeline);
  await expect(start()).rejects.toThrow("BACKUP_REPLACED");
  await trial.node.close();
  const restarted = await start();
  await pause(1000);
  expect(eventsOf(restarted)).toEqual([]);
});

test.for(["running", "restarted"])(
  "replacement: an original that ran through an outage only raises an alarm: %s",
  async (how) => {
    const { objects, original, timeline, start, cutPower, copyOf } = await single();
    objects.fault = () => "down";
    await pause(20_000);
    await copyOf(timeline);
    await original.run("set", "k", "v");
    if (how === "restarted") await cutPower(original);
    objects.fault = () => null;
    const node = how === "restarted" ? await start() : original;
    await until(() => eventsOf(node).includes(alarm));
    expect(await node.run("set", "k", "w")).toBe("+OK\r\n");
  },
);

async function group() {
  const { objects, first, started, copyOf } = sites();
  const cluster = new TestCluster();
  const start = async (name: string, options: Partial<NodeOptions> = {}) => {
    const node = await cluster.open(name, { ...first.options, ...options }, first.deps);
    started.push(node);
    return node;
  };
  const nodes = [await start("a"), await start("b")];
  await nodes[0].run("set", "k", "v", "px", "5000");
  await shipped(nodes[0]);
  return { objects, cluster, nodes, start, copyOf, timeline: statusOf(nodes[0]).timeline };
}

test("replacement: a cluster is refused on every node, and its log stays open", async () => {
  const { objects, cluster, nodes, start, copyOf, timeline } = await group();
  objects.fault = () => "down";
  for (const node of nodes.toReversed()) await cluster.kill(node);
  objects.fault = () => null;
  await pause(20_000);
  await copyOf(timeline);
  for (const name of ["a", "b", "a"]) await expect(start(name)).rejects.toThrow("BACKUP_REPLACED");
  const leader = await leaderOf([await start("a", { backupNewTimeline: true })]);
  expect(await leader.run("set", "k", "w")).toBe("+OK\r\n");
  await start("b");
});

test("replacement: a member rejoins an idle group although a copy has just begun", async () => {
  const { nodes, start, copyOf, timeline } = await group();
  await pause(60_000);
  await nodes[1].node.close();
  const { head } = statusOf(nodes[0]);
  await until(() => statusOf(nodes[0]).head !== head);
  await copyOf(timeline);
  expect(eventsOf(await start("b"))).toEqual([]);
});
