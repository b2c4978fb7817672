// Goal: any replay fits into memory, with or without a leader, and its store opens again.
// Method: whole nodes with a small limit for unflushed data, and a log that is never truncated.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { fresh, type TestNode } from "../node/testing/harness.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { Flusher } from "../replica/flush/flusher.ts";
import { StorageKeyProvider } from "../replica/keystate/storage-keys.ts";
import { closeAll, hashOf, inStep, leaderOf, recover, TestCluster } from "./testing/nodes.ts";

const small = { pinnedBytes: 20_000 };
const keys = 120;

/** Nodes b and c miss all writes, and three rotations between them. */
async function afterAbsence() {
  const cluster = new TestCluster();
  cluster.group.truncates = false;
  const leader = await cluster.open("a");
  await closeAll([await cluster.open("b"), await cluster.open("c")]);
  for (const [round, purpose] of (["storage", "storage", "log"] as const).entries()) {
    for (let n = 0; n < keys / 3; n++) await leader.run("set", `${round}:${n}`, "v".repeat(2000));
    await leader.node.keys.rotate(fresh(), purpose, 0);
  }
  await pause(3000);
  return { cluster, leader, hash: hashOf(leader) };
}

/** @returns a check of the most unflushed data that any node has had since this call. */
function watchMemory(): () => void {
  let peakBytes = 0;
  const real = Object.getOwnPropertyDescriptor(Flusher.prototype, "pinnedBytes")?.get;
  const spy = vi.spyOn(Flusher.prototype, "pinnedBytes", "get");
  spy.mockImplementation(function (this: Flusher) {
    const bytes = real?.call(this);
    peakBytes = Math.max(peakBytes, bytes);
    return bytes;
  });
  onTestFinished(() => spy.mockRestore());
  return () => expect(Math.floor(peakBytes / small.pinnedBytes)).toBe(1);
}

async function expectData(nodes: TestNode[], hash: string): Promise<void> {
  await inStep(nodes);
  for (const one of nodes) expect(hashOf(one)).toBe(hash);
  expect(await (await leaderOf(nodes)).run("set", "k", "v")).toBe("+OK\r\n");
  await closeAll(nodes);
}

test.for([
  ["returning", "b"],
  ["new", "d"],
])("long replay: a %s node stays within its memory", async ([, name]) => {
  const { cluster, leader, hash } = await afterAbsence();
  const expectBounded = watchMemory();
  await closeAll([await cluster.open(name, small)]);
  expectBounded();
  await expectData([leader, await cluster.open(name)], hash);
});

test("long replay: it needs neither a leader nor a sender", async () => {
  const { cluster, leader, hash } = await afterAbsence();
  await leader.node.close();
  const expectBounded = watchMemory();
  const nodes = await Promise.all(["b", "c"].map((name) => cluster.open(name, small)));
  expectBounded();
  await expectData(nodes, hash);
});

test("long replay: a recovery applies a closed log within the memory", async () => {
  const { cluster, leader, hash } = await afterAbsence();
  await leader.node.close();
  await cluster.storage.connect(Date.now).recovery.close();
  const expectBounded = watchMemory();
  const survivor = await cluster.start("b", small);
  await recover(survivor, { from: "b" });
  await survivor.node.joined;
  expectBounded();
  await expectData([survivor], hash);
});

test("long replay: it continues after a crash, and old keys can be retired", async () => {
  const { cluster, leader, hash } = await afterAbsence();
  const { group, disks } = cluster;
  const opening = cluster.open("b", small, { cluster: cluster.slowParts("b", 0, () => pause(20)) });
  await until(() => [...group.members].some(({ self }) => self.nodeId === "b" && self.synced > 70));
  const crashed = disks.get("b")!.fork({ kind: "kept" });
  for (const log of [...group.members]) if (log.self.nodeId === "b") log.leave();
  await expect(opening).rejects.toThrow();
  disks.set("b", crashed);
  const nodes = [leader, await cluster.open("b", small), await cluster.open("c", small)];
  group.truncates = true;
  await leader.node.keys.retire(fresh(), 2);
  await expectData(nodes, hash);
});

test("long replay: a node that has room registers before it writes", async () => {
  const { cluster, leader, hash } = await afterAbsence();
  const waive = vi.spyOn(StorageKeyProvider.prototype, "waiveRegistration");
  onTestFinished(() => waive.mockRestore());
  await expectData([leader, await cluster.open("b")], hash);
  expect(waive).not.toHaveBeenCalled();
});

test("long replay: a node that would need a retired key takes a copy", async () => {
  const { cluster, leader } = await afterAbsence();
  const { node } = leader;
  for (const name of "bc") await node.cluster?.remove(name);
  await node.keys.startRewrite(fresh(), 1, 0);
  await until(() => node.keys.rewrite(1)?.state === "done");
  // The key is retired, but this log cannot be purged.
  await expect(node.keys.retire(fresh(), 1)).rejects.toThrow("CLEARING_INCOMPLETE");
  await pause(2000);
  const waive = vi.spyOn(StorageKeyProvider.prototype, "waiveRegistration");
  onTestFinished(() => waive.mockRestore());
  const expectBounded = watchMemory();
  await expectData([leader, await cluster.open("d", small)], hashOf(leader));
  expectBounded();
  expect(waive).not.toHaveBeenCalled();
});
