// Goal: a Redis replica gets every change exactly once, costs bounded resources, leaves nothing
// behind, and is never given data that it cannot store.
// Method: nodes and followers in memory, with a clock that the test moves.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { parseSlots } from "../base/slots.ts";
import { TestGroups } from "../cluster/testing/groups.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../cluster/testing/nodes.ts";
import { untilEvent } from "../cluster/testing/repairs.ts";
import { certified, erase, shiftedClock } from "../key-management/testing/erasing.ts";
import { BackupRig, replicaOf, shipped } from "../node/restore/testing/rig.ts";
import { corruptValue } from "../node/testing/corruption.ts";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { memoryBytes } from "../platform/process/memory.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { RedisReplicaMode } from "../replica/api/redis-replicas-api.ts";
import { replicasOf, TestFollower } from "./testing/follower.ts";

const serving = { redisReplicas: "redis-7.4" } as const;

async function open(redisReplicas: RedisReplicaMode = "redis-7.4") {
  const disk = new MemoryDisk();
  const { shift, clock } = shiftedClock();
  const node = await openTestNode(disk, { redisReplicas }, { clock });
  onTestFinished(() => node.node.close());
  return { node, shift, disk };
}

/** Resolves with a follower that has stopped reading in the middle of its snapshot. */
async function stalled(node: TestNode, ...rest: [object?, object?]): Promise<TestFollower> {
  const follower = new TestFollower(node, ...rest);
  follower.isStalled = true;
  await until(() => follower.resync !== null);
  return follower;
}

const hasLinks = (disk: MemoryDisk | undefined): boolean => disk?.status("/data/snapshot") !== null;
const droppedAlarms = ({ alarms }: TestNode) => alarms.filter((one) => one.startsWith("redis-"));

test("service: nothing observes the data before the first replica and after the TTL", async () => {
  const { node, shift } = await open();
  const { changeObservers } = replicaOf(node).databases.resident;
  const isObserved = (): boolean => changeObservers.size + changeObservers.ofElements.size > 0;
  expect(await new TestFollower(node, { isSnapshotOnly: true }).failure()).toBeNull();
  expect(isObserved()).toBe(false);
  (await new TestFollower(node).online()).link.close(null);
  expect(isObserved()).toBe(true);
  shift.ms += 3_600_000;
  await until(() => !isObserved());
  expect(replicasOf(node).backlog).toBeNull();
});

test("service: each concurrent write is either in the snapshot or in the stream", async () => {
  const { node, disk } = await open();
  await node.run("sadd", "set", ...Array.from({ length: 600 }, (_, n) => `padding-${n}`));
  const follower = new TestFollower(node);
  let count = 0;
  const write = async (): Promise<void> => {
    while (follower.resync === null) await node.run("sadd", "set", `<${count++}>`);
  };
  await Promise.all([write(), write(), write()]);
  await follower.online();
  await node.run("sadd", "set", `<${count++}>`);
  await follower.commands();
  const expected = Array.from({ length: count }, (_, n) => `<${n}>`);
  expect(follower.text.match(/<\d+>/g)?.sort()).toEqual(expected.sort());
  await until(() => !hasLinks(disk));
});

test("service: a replica continues only at an offset that the backlog has", async () => {
  const { node } = await open();
  const limits = { backlogBytes: 16_384 };
  const first = await new TestFollower(node, {}, limits).online();
  first.link.close(null);
  const { position } = first;
  await node.run("set", "missed", "1");
  const second = await new TestFollower(node, { position }, limits).online();
  expect([second.resync, await second.commands()]).toEqual(["partial", ["SET missed 1"]]);
  second.link.close(null);
  const resyncAt = async (other: object) => {
    const follower = new TestFollower(node, { position: { ...position, ...other } }, limits);
    (await follower.online()).link.close(null);
    return follower.resync;
  };
  expect(await resyncAt({ id: "0".repeat(40) })).toBe("full");
  expect(await resyncAt({ offset: 1_000_000 })).toBe("full");
  for (let n = 0; n < 3; n++) await node.run("set", "large", "x".repeat(60_000));
  expect(await resyncAt({})).toBe("full");
});

test("service: behind is 0 only when every write has been acknowledged", async () => {
  const { node } = await open();
  const follower = await new TestFollower(node).online();
  const behind = (): number => replicasOf(node).replicas[0].behind;
  const acknowledge = (): void => follower.link.acknowledge(follower.position.offset - 1);
  expect(behind()).toBe(-1);
  acknowledge();
  await until(() => behind() === 0);
  const writing = node.run("set", "a", "1");
  expect(behind()).toBeGreaterThan(0);
  await writing;
  await follower.commands();
  expect(behind()).toBeGreaterThan(0);
  acknowledge();
  await until(() => follower.text.includes("GETACK"));
  expect(behind()).toBe(0);
});

test("service: a stalled replica is dropped at the hard limit, and leaves no links", async () => {
  const { node, disk } = await open();
  const follower = await stalled(node, {}, { hardBytes: 200_000, backlogBytes: 16_384 });
  expect(hasLinks(disk)).toBe(true);
  for (let n = 0; n < 10; n++) {
    await node.run("set", "large", "x".repeat(50_000));
    const { start = 0, end = 0 } = replicasOf(node).backlog ?? {};
    expect(end - start).toBeLessThan(300_000);
  }
  expect(follower.error?.code).toBe("REDIS_REPLICA_TOO_SLOW");
  expect(droppedAlarms(node)).toEqual([expect.stringContaining("192.0.2.7 port 6379")]);
  await until(() => !hasLinks(disk));
});

test.for([
  ["the soft limit", { softBytes: 10, softMs: 5000 }, /soft limit/],
  ["repl-timeout", { timeoutMs: 5000 }, /not read the snapshot/],
] as const)("service: a stalled replica is dropped after %s", async ([, limits, text]) => {
  const { node, shift } = await open();
  const follower = await stalled(node, {}, limits);
  const next = new TestFollower(node, {}, limits);
  await node.run("set", "key", "value");
  await until(() => {
    shift.ms += 500;
    return follower.error !== undefined;
  });
  expect(follower.error?.detail).toMatch(text);
  expect((await next.online()).snapshot).toContain("value");
});

test("service: a silent replica is dropped after repl-timeout", async () => {
  const { node, shift } = await open();
  const follower = await new TestFollower(node, {}, { timeoutMs: 600_000 }).online();
  await until(() => replicasOf(node).replicas[0].state === "online");
  shift.ms += 601_000;
  expect((await follower.failure())?.detail).toMatch(/silent/);
});

test("service: an entry above the hard limit ends the stream, leaving no gap", async () => {
  const { node } = await open();
  const follower = await new TestFollower(node, {}, { hardBytes: 100_000 }).online();
  expect(await node.run("set", "large", "x".repeat(200_000))).toBe("+OK\r\n");
  expect((await follower.failure())?.code).toBe("REDIS_REPLICA_TOO_SLOW");
  const { position } = follower;
  expect((await new TestFollower(node, { position }).online()).resync).toBe("full");
});

test("service: a snapshot that would exhaust the memory is refused", async () => {
  const { node, disk } = await open();
  await node.run("set", "key", "value");
  const rss = vi.spyOn(process.memoryUsage, "rss").mockReturnValue(memoryBytes(disk));
  onTestFinished(() => rss.mockRestore());
  expect((await new TestFollower(node).failure())?.code).toBe("REDIS_REPLICA_NO_MEMORY");
  expect(droppedAlarms(node)).toHaveLength(1);
});

test("service: a field expiry never reaches Redis 7.0, and raises an alarm", async () => {
  const { node, shift } = await open("redis-7.0");
  await node.run("hset", "hash", "field", "value");
  const follower = await new TestFollower(node).online();
  await node.run("hexpire", "hash", "100000", "fields", "1", "field");
  expect((await follower.failure())?.code).toBe("REDIS_REPLICA_UNSUPPORTED");
  expect(follower.text).not.toContain("HPEXPIREAT");
  const { position } = follower;
  for (const waitMs of [0, 60_000]) {
    shift.ms += waitMs;
    const again = new TestFollower(node, { position });
    expect([(await again.failure())?.code, again.resync]).toEqual([follower.error?.code, null]);
  }
  // The attempt during the backoff has started no snapshot.
  expect(droppedAlarms(node)).toHaveLength(2);
  await node.run("hpersist", "hash", "fields", "1", "field");
  shift.ms += 60_000;
  expect((await new TestFollower(node, { position }).online()).snapshot).toMatch(/^REDIS0010/);
});

test("service: a JSON document never reaches a replica without a JSON module", async () => {
  const { node, shift } = await open();
  const follower = await new TestFollower(node).online();
  await node.run("json.set", "document", "$", '"text"');
  shift.ms += 60_000;
  const again = new TestFollower(node, { position: follower.position, acceptsEndMarker: true });
  for (const each of [follower, again]) {
    expect((await each.failure())?.detail).toContain("--redis-replicas-types json");
    expect(each.text).not.toContain("document");
  }
  expect(droppedAlarms(node)).toHaveLength(2);
});

test("service: the snapshot has the lowest version, in the dialect of the replica", async () => {
  const { node } = await open();
  const headerFor = async (valkeyMajor: number): Promise<string> =>
    (await new TestFollower(node, { valkeyMajor }).online()).snapshot.slice(0, 9);
  expect([await headerFor(0), await headerFor(9)]).toEqual(["REDIS0010", "REDIS0010"]);
  await node.run("hsetex", "hash", "ex", "1000", "fields", "1", "field", "value");
  expect([await headerFor(0), await headerFor(9)]).toEqual(["REDIS0012", "VALKEY080"]);
  await expect(headerFor(8)).rejects.toThrow("REDIS_REPLICA_UNSUPPORTED");
});

test("service: an erasure aborts the snapshots of all nodes, and lists the replicas", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", serving), await cluster.open("b", serving)];
  onTestFinished(() => closeAll(nodes));
  const leader = await leaderOf(nodes);
  await leader.run("set", "tenant:1", "value");
  await inStep(nodes);
  const followers = [await stalled(nodes[0]), await stalled(nodes[1], { host: "2001:db8::1" })];
  const certificate = await certified(leader, await erase(leader, "tenant:"));
  for (const { error } of followers) expect(error?.detail).toMatch(/key is being retired/);
  expect(certificate).toMatch(/plaintext copies .* at 192\.0\.2\.7 .*\n.* at 2001:db8::1 /);
  expect([...cluster.disks.values()].some(hasLinks)).toBe(false);
});

test("service: certificates admit that a restore may have forgotten replicas", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const original = await rig.open(new MemoryDisk(), serving);
  onTestFinished(() => original.node.close());
  await original.run("set", "tenant:a", "1");
  await shipped(original);
  const restored = await rig.openAlone(await rig.restore());
  onTestFinished(() => restored.node.close());
  await new TestFollower(original).online();
  expect(await certified(restored, await erase(restored, "tenant:"))).toMatch("Redis replicas");
  const { node } = await open();
  expect(await certified(node, await erase(node, "tenant:"))).not.toMatch("Redis replicas");
});

test("service: a follower's stream continues through a failover", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", serving), await cluster.open("b", serving)];
  const leader = await leaderOf(nodes);
  const other = nodes.find((node) => node !== leader) as TestNode;
  onTestFinished(() => other.node.close());
  const follower = await new TestFollower(other).online();
  await leader.run("set", "before", "1");
  await cluster.kill(leader);
  await (await leaderOf([other])).run("set", "after", "2");
  expect(await follower.commands()).toEqual(["SET before 1", "SET after 2"]);
  await other.node.close();
  expect(follower.error?.code).toBe("REDIS_REPLICA_INTERRUPTED");
});

test("service: corruption that only a snapshot has read is repaired", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", serving), await cluster.open("b", serving)];
  onTestFinished(() => closeAll(nodes));
  await (await leaderOf(nodes)).run("set", "key", "x".repeat(3000));
  await inStep(nodes);
  await nodes[1].node.engine.evictAll();
  expect(corruptValue(cluster.disks.get("b") as MemoryDisk, 3000)).toBe(1);
  expect((await new TestFollower(nodes[1]).failure())?.code).toBe("REDIS_REPLICA_FAILED");
  await pause(2000);
  expect(nodes[1].alarms.join()).toMatch("store-corrupted");
  await untilEvent(nodes[1], "store-repaired");
  await until(() => nodes[1].node.engine.redisReplicas !== null);
  expect((await new TestFollower(nodes[1]).online()).snapshot).toContain("key");
});

test("service: no replica attaches to a store that the node is about to replace", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", serving), await cluster.open("b", serving)];
  onTestFinished(() => closeAll(nodes));
  const first = await new TestFollower(nodes[1]).online();
  const { promise, resolve } = Promise.withResolvers<void>();
  const role = replicaOf(nodes[1]).clusterRole as unknown as { stop(): Promise<void> };
  const stop = role.stop.bind(role);
  vi.spyOn(role, "stop").mockImplementation(() => promise.then(stop));
  const reopening = replicaOf(nodes[1]).clusterRole.reopen();
  await first.failure();
  const second = new TestFollower(nodes[1], { position: first.position });
  await second.online().catch(() => {});
  resolve();
  await reopening;
  expect(second.error?.code).toBe("REDIS_REPLICA_INTERRUPTED");
});

test("service: slots migrate only without replicas, and each group sends its own", async () => {
  const { nodes } = await new TestGroups().open(serving);
  onTestFinished(() => closeAll(nodes));
  const [source, target] = nodes;
  // These keys are in the slots 5061 and 12182.
  await source.run("mset", "bar", "stays");
  await source.run("mset", "foo", "moves");
  const migrate = () => source.node.cluster?.slotsOf(0).begin(1, parseSlots("8192-16383"));
  const positions = [];
  for (const node of nodes) {
    const follower = await new TestFollower(node).online();
    await expect(migrate()).rejects.toThrow("SLOTS_REDIS_REPLICAS");
    follower.link.close(null);
    positions.push(follower.position);
  }
  await migrate();
  await until(() => source.node.engine.slots.rows.get("out")?.includes("ended") === true);
  const left = await new TestFollower(source, { position: positions[0] }).online();
  const right = await new TestFollower(target, { position: positions[1] }).online();
  expect([left, right].map(({ snapshot }) => snapshot.match(/stays|moves/g))).toEqual([
    ["stays"],
    ["moves"],
  ]);
  await until(() => !source.node.engine.slots.rows.has("leftover"));
  await source.run("set", "foo", "stray");
  expect(await left.commands()).toEqual([]);
});
