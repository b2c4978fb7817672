// Goal: a copy of a node, an old disk and an id that is taken are refused with their own errors,
// and all other nodes continue. Key changes reach every node.
// Method: whole nodes on a shared log, with copied disks.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { LogOpener, LogSealer } from "../formats/sealed/log.ts";
import { Providers } from "../key-management/testing/providers.ts";
import { fresh, type TestNode, testClient } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import type { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { KeyOperations } from "../replica/api/key-api.ts";
import { RespWriter } from "../resp/writer.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { blpop } from "../state/commands/lists/blpop.ts";
import { set } from "../state/commands/strings/set.ts";
import { registeredEpochsCall, registerWriterCall } from "./storage-registration.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "./testing/nodes.ts";

async function started(cluster: TestCluster, ...names: string[]): Promise<TestNode[]> {
  const nodes = await Promise.all(names.map((name) => cluster.open(name)));
  await leaderOf(nodes);
  return nodes;
}

/** The node still leads or follows, and the cluster accepts writes. */
async function requireUnharmed(nodes: readonly TestNode[]): Promise<void> {
  const leader = await leaderOf(nodes);
  expect(await leader.run("set", "k", "v")).toBe("+OK\r\n");
  await inStep(nodes);
  for (const { node } of nodes) expect(node.status().state).toBe("serving");
}

test("membership: an old copy of a disk is refused, and halts nobody", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b", "c");
  await nodes[2]?.node.checkpoint();
  const old = cluster.disks.get("c")?.fork({ kind: "kept" });
  for (let start = 0; start < 2; start++) {
    await nodes[2]?.node.close();
    nodes[2] = await cluster.open("c");
  }
  await nodes.pop()?.node.close();
  cluster.disks.set("c", old as NonNullable<typeof old>);
  await expect(cluster.open("c")).rejects.toMatchObject({ code: "WRITER_ROLLED_BACK" });
  await requireUnharmed(nodes);
  await closeAll(nodes);
});

test.for(["behind the log", "after a key rotation"])(
  "membership: an old copy of a disk is refused at every start, %s",
  async (when) => {
    const cluster = new TestCluster();
    const { group } = cluster;
    group.truncates = false;
    const nodes = await started(cluster, "a");
    await (await cluster.open("b")).node.close();
    const old = cluster.disks.get("b")?.fork({ kind: "kept" }) as MemoryDisk;
    const copied = group.last;
    await (await cluster.open("b")).node.close();
    if (when === "after a key rotation") await nodes[0].node.rotate("storage");
    cluster.disks.set("b", old);
    const late = () => ({ cluster: cluster.slowParts("b", copied) });
    for (const _ of [1, 2, 3]) {
      const opening = cluster.open("b", {}, when === "behind the log" ? late() : {});
      await expect(opening).rejects.toMatchObject({ code: "WRITER_ROLLED_BACK" });
    }
    await requireUnharmed(nodes);
    await closeAll(nodes);
  },
);

test("membership: a node registers only after the leader has reported its epochs", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a");
  await (await cluster.open("b")).node.close();
  let calls = 0;
  const peers = interceptCall(cluster.peers.at("b"), registeredEpochsCall, (send) =>
    ++calls < 3 ? Promise.reject(new StrongroomError("PEER_BEHIND")) : send(),
  );
  const root = cluster.storage.connect(Date.now);
  const parts = { root, peers, peerAddress: "b", clientAddress: "b:6379" };
  nodes.push(await cluster.open("b", {}, { cluster: parts }));
  expect(calls).toBe(3);
  await requireUnharmed(nodes);
  await closeAll(nodes);
});

test("membership: an old copy of a disk is refused even if no other node runs", async () => {
  const cluster = new TestCluster();
  cluster.group.truncates = false;
  await (await cluster.open("a")).node.close();
  const old = cluster.disks.get("a")?.fork({ kind: "kept" }) as MemoryDisk;
  await (await cluster.open("a")).node.close();
  cluster.disks.set("a", old);
  await expect(cluster.open("a")).rejects.toMatchObject({ code: "WRITER_ROLLED_BACK" });
});

test.for([
  { source: "the log", role: "follows" },
  { source: "a snapshot", role: "follows" },
  { source: "a snapshot", role: "leads" },
])(
  "membership: a directory is new until it has registered, if it copies $source and $role",
  async ({ source, role }) => {
    const cluster = new TestCluster();
    cluster.group.truncates = false;
    const nodes = await started(cluster, "a");
    if (source === "a snapshot") {
      await nodes[0]?.node.checkpoint();
      cluster.group.drop(cluster.group.last);
    }
    let planned: MemoryDisk | undefined;
    const peers = interceptCall(cluster.peers.at("b"), registerWriterCall, (send) => {
      planned ??= cluster.disks.get("b")?.fork({ kind: "kept" });
      return send();
    });
    const root = cluster.storage.connect(Date.now);
    const parts = { root, peers, peerAddress: "b", clientAddress: "b:6379" };
    // These starts register epochs that the new directory does not know.
    const first = await cluster.open("b", {}, { cluster: parts });
    expect(/snapshot-received/.test(first.alarms.join())).toBe(source === "a snapshot");
    await first.node.close();
    await (await cluster.open("b")).node.close();
    if (role === "leads") await nodes.pop()?.node.close();
    cluster.disks.set("b", planned as MemoryDisk);
    nodes.push(await cluster.open("b"));
    await requireUnharmed(nodes);
    await closeAll(nodes);
  },
);

test("membership: a clone of a running node is refused, and halts nobody", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b", "c");
  const clone = cluster.disks.get("c")?.fork({ kind: "kept" });
  cluster.disks.set("c", clone as NonNullable<typeof clone>);
  let calls = 0;
  const deps = {
    clock: {
      nowMs: () => Date.now(),
      // The clone waits in vain for the end of the other process.
      monotonicMs: () => performance.now() + 500 * calls++,
      sinceBootMs: () => performance.now(),
    },
  };
  await expect(cluster.open("c", {}, deps)).rejects.toMatchObject({ code: "NODE_ID_TAKEN" });
  await requireUnharmed(nodes);
  await closeAll(nodes);
});

test("membership: a node does not continue on, or copy from, a forked history", async () => {
  const cluster = new TestCluster();
  const { group } = cluster;
  group.truncates = false;
  const first = await cluster.open("a");
  await (await cluster.open("b")).node.close();
  const common = group.last;
  await first.run("set", "k", "only copy");
  await first.node.close();
  const keyringFile = () => cluster.disks.get("a")?.readFile("/data/encryption/keys.json");
  const before = keyringFile();
  // etcd loses the write, and the other node appends different entries at the same indexes.
  group.lose(common);
  const other = await leaderOf([await cluster.open("b")]);
  onTestFinished(() => other.node.close());
  for (const value of "123") await other.run("set", "k", value);
  await other.node.keys.rotate(fresh(), "storage", 0);
  await other.node.checkpoint();
  for (const reason of ["the log has a different entry there", "no other node has it"]) {
    const { node, run } = await cluster.start("a");
    const writesRefused = expect.stringContaining(reason);
    expect(node.status()).toMatchObject({ state: "waiting", writesRefused });
    expect(await run("get", "k")).toContain("only copy");
    await node.close();
    group.drop(group.last);
  }
  expect(keyringFile()).toEqual(before);
});

test("membership: the settings of a join token exclude other clusters and old keys", async () => {
  const cluster = new TestCluster();
  const [leader] = await started(cluster, "a");
  onTestFinished(() => leader.node.close());
  const { clusterId } = leader.node.status();
  await expect(cluster.open("b", { clusterId: "0".repeat(32) })).rejects.toThrow("CLUSTER_OTHER");
  await expect(cluster.open("b", { clusterId, peerKeyMin: 5002 })).rejects.toThrow(
    "CLUSTER_DOCUMENT_REFUSED",
  );
  await leader.node.close();
  await expect(cluster.open("a", { peerKeyMin: 5002 })).rejects.toThrow("CLUSTER_DOCUMENT_REFUSED");
  // With a mistyped root, etcd looks empty.
  const empty = new TestCluster();
  await expect(empty.open("b", { clusterId })).rejects.toThrow("CLUSTER_OTHER");
  expect(empty.storage.document).toBeNull();
});

test("membership: two ids with one slot collide, and the second node is refused", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b");
  const taken = new Set(["a", "b"].map(slotOf));
  const other = Array.from({ length: 400_000 }, (_, n) => `n${n}`).find((name) =>
    taken.has(slotOf(name)),
  ) as string;
  await expect(cluster.open(other)).rejects.toMatchObject({ code: "NODE_ID_COLLISION" });
  await requireUnharmed(nodes);
  await closeAll(nodes);
});

test("membership: a leader that stops or halts does not halt a node that registers", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a");
  const errors = ["LOG_CLOSED", "STORE_WRITE_FAILED", "ADMIN_INTERNAL"] as const;
  const failures = errors.map((code) => new StrongroomError(code));
  const failing = interceptCall(cluster.peers.at("b"), registerWriterCall, (send) =>
    failures.length === 0 ? send() : Promise.reject(failures.shift()),
  );
  const root = cluster.storage.connect(Date.now);
  const parts = { root, peers: failing, peerAddress: "b", clientAddress: "b:6379" };
  nodes.push(await cluster.open("b", {}, { cluster: parts }));
  expect(failures).toEqual([]);
  await requireUnharmed(nodes);
  await closeAll(nodes);
});

test("membership: a node stops when the leader refuses it as a clone", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a");
  onTestFinished(() => closeAll(nodes));
  await (await cluster.open("b")).node.close();
  const refusing = interceptCall(cluster.peers.at("b"), registerWriterCall, () =>
    Promise.reject(new StrongroomError("WRITER_CLONED")),
  );
  const root = cluster.storage.connect(Date.now);
  const parts = { root, peers: refusing, peerAddress: "b", clientAddress: "b:6379" };
  await expect(cluster.open("b", {}, { cluster: parts })).rejects.toThrow("WRITER_CLONED");
});

test("membership: a leader that refuses all writes lets a better node lead", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a")];
  const first = await leaderOf(nodes);
  expect(await first.run("set", "k", "v")).toBe("+OK\r\n");
  cluster.group.mayLead = (id) => id !== "a";
  const disk = cluster.disks.get("a") as MemoryDisk;
  disk.capacityBytes = [...disk.contents().values()].reduce((sum, { length }) => sum + length, 0);
  await until(async () => (await first.run("set", "k", "v")).includes("DISK_FULL"));
  await pause(18_000);
  // Without another node it goes on to serve reads.
  expect(first.node.cluster?.leads).toBe(true);
  nodes.push(await cluster.open("b"));
  await until(() => nodes[1]?.node.cluster?.leads === true);
  expect(await nodes[1]?.run("set", "k", "v")).toBe("+OK\r\n");
  // As a follower, it lets the others go first in the next election.
  expect([...cluster.group.members].map((log) => log.isUnfit())).toEqual([true, false]);
  disk.capacityBytes = Infinity;
  await closeAll(nodes);
});

test("membership: a node that cannot register does not fill its memory", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a");
  cluster.group.truncates = false;
  for (let n = 0; n < 200; n++) await nodes[0]?.run("set", `k${n}`, "v".repeat(1000));
  cluster.peers.unreachable.add("b");
  const opening = cluster.open("b", { pinnedBytes: 20_000 });
  const { group } = cluster;
  await until(() => group.members.size === 2);
  await pause(500);
  const [, log] = [...group.members];
  expect(log.self.synced).toBeGreaterThan(group.last - 30);
  cluster.peers.unreachable.delete("b");
  nodes.push(await opening);
  await inStep(nodes);
  await closeAll(nodes);
});

/** The low 16 bits of the FNV-1a-64 of the id. */
function slotOf(id: string): number {
  let hash = 0xcbf29ce484222325n;
  for (const byte of Buffer.from(id))
    hash = ((hash ^ BigInt(byte)) * 0x100000001b3n) & (2n ** 64n - 1n);
  return Number(hash & 0xffffn);
}

test("membership: a rotation reaches every node, and a new one", async () => {
  const cluster = new TestCluster();
  const providers = ["a", "b", "c"].map(() => new Providers());
  const open = (at: number) =>
    cluster.open("abc"[at], { keks: ["test:a"] }, { openKek: providers[at]!.open });
  const nodes = await Promise.all([0, 1, 2].map(open));
  const leader = await leaderOf(nodes);
  const { keyId } = await leader.node.keys.rotate(fresh(), "storage", 0);
  const { keyId: logKey } = await leader.node.keys.rotate(fresh(), "log", 0);
  await leader.run("set", "k", "v");
  await inStep(nodes);
  for (const { node } of nodes) {
    expect(node.keys.keyring().active).toMatchObject({ storage: keyId, log: logKey });
    await until(() => node.status().keys.some(({ id, records }) => id === keyId && records > 0));
  }
  // A new node starts with the keys of today.
  const joined = await cluster.open("d", { keks: ["test:a"] }, { openKek: providers[0]!.open });
  expect(joined.node.keys.keyring().active).toMatchObject({ storage: keyId, log: logKey });
  await closeAll([...nodes, joined]);
});

test("membership: every node accepts key operations, and the leader runs them once", async () => {
  const cluster = new TestCluster();
  const providers = ["a", "b", "c"].map(() => new Providers());
  const keks = ["test:a", "test:b"];
  const open = (at: number) => cluster.open("abc"[at], { keks }, { openKek: providers[at]!.open });
  const nodes = await Promise.all([0, 1, 2].map(open));
  const leader = await leaderOf(nodes);
  const others = nodes.filter((one) => one !== leader);
  const [one, other] = others.map(({ node }) => node.keys) as [KeyOperations, KeyOperations];
  const request = fresh();
  const { keyId, appliedIndex } = await one.rotate(request, "storage", 0);
  expect(one.keyring().active.storage).toBe(keyId);
  expect(await other.rotate(request, "storage", 0)).toEqual({
    keyId,
    appliedIndex,
    changed: false,
  });
  await expect(one.retire(fresh(), keyId)).rejects.toMatchObject({ code: "CONTROL_KEY_ACTIVE" });
  await until(() => one.capability().localEpochs[keyId] !== undefined);
  const epoch = one.capability().localEpochs[keyId];
  await one.registerWriter(fresh());
  expect(one.capability().localEpochs[keyId]).toBe(epoch + 1);
  // The operator learns which node cannot use its KEK.
  const leaderKeks = [...providers[nodes.indexOf(leader)]!.made.values()];
  for (const kek of leaderKeks) kek.gone = true;
  await expect(one.rotate(fresh(), "log", 0)).rejects.toThrow(/^\[KEK_\w+\] node [abc]: /);
  for (const kek of leaderKeks) kek.gone = false;
  // A node that could not start again with the other KEK keeps this one.
  const third = { openKek: new Providers().open };
  const joined = await cluster.open("d", { keks: ["test:b"] }, third);
  await expect(one.removeKek(fresh(), "test:b")).rejects.toMatchObject({
    code: "CONTROL_MEMBER_INCAPABLE",
    message: expect.stringMatching(/d: .*test:a/),
  });
  await joined.node.close();
  await expect(one.removeKek(fresh(), "test:b")).rejects.toMatchObject({ code: "KEY_NODE_DOWN" });
  await leader.node.cluster?.remove("d");
  await one.removeKek(fresh(), "test:b");
  await inStep(nodes);
  expect(other.keyring().keys[0]?.kekIds).toEqual(["test:a"]);
  await closeAll(nodes);
});

test("membership: a key is retired only when no node has data under it", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b");
  const leader = await leaderOf(nodes);
  await leader.run("set", "k", "v");
  // Small segments would be compacted, and so get the new key by themselves.
  for (let n = 0; n < 40; n++) await leader.run("set", `k${n}`, "v".repeat(10_000));
  await inStep(nodes);
  const { keys } = (nodes.find((one) => one !== leader) as TestNode).node;
  for (const { node } of nodes) await node.checkpoint();
  await keys.rotate(fresh(), "storage", 0);
  await keys.rotate(fresh(), "log", 0);
  await expect(keys.retire(fresh(), 1)).rejects.toMatchObject({ code: "KEY_IN_USE" });
  await keys.startRewrite(fresh(), 1, 0);
  for (const { node } of nodes) await until(() => node.keys.rewrite(1)?.state === "done");
  for (const keyId of [1, 2]) await keys.retire(fresh(), keyId);
  await inStep(nodes);
  for (const { node, run } of nodes) {
    const states = node.status().keys.map(({ id, state }) => `${id} ${state}`);
    expect(states).toEqual(expect.arrayContaining(["1 retired", "2 retired"]));
    expect(await run("get", "k")).toBe("$1\r\nv\r\n");
    // Followers purge their files a little later.
    await until(async () => (await node.keys.proof(1)).clean);
    let last = null;
    for await (const progress of node.verify(0)) last = progress;
    expect(last).toMatchObject({ phase: "done", clean: true });
  }
  await closeAll(nodes);
});

test("membership: every node zeroes the subkeys of a retired log key", async () => {
  const sealer = LogSealer.prototype;
  const opener = LogOpener.prototype;
  const uses = [vi.spyOn(sealer, "seal"), vi.spyOn(opener, "open")];
  const disposals = [vi.spyOn(sealer, "dispose"), vi.spyOn(opener, "dispose")];
  onTestFinished(() => void vi.restoreAllMocks());
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b");
  const handOver = async (from: TestNode): Promise<TestNode> => {
    cluster.group.mayLead = (nodeId) => nodeId !== from.node.status().nodeId;
    await from.node.cluster?.resign();
    return leaderOf(nodes.filter((one) => one !== from));
  };
  const former = await leaderOf(nodes);
  await former.run("set", "k", "v");
  const leader = await handOver(former);
  await leader.run("set", "k", "w");
  await inStep(nodes);
  const used = new Set(uses.flatMap(({ mock }): unknown[] => mock.contexts));
  await leader.node.rotate("log");
  await leader.node.keys.retire(fresh(), 2);
  const disposed = () => new Set(disposals.flatMap(({ mock }): unknown[] => mock.contexts));
  // Each node has used one sealer and one opener. The spies may also see nodes of other tests.
  await until(() => used.intersection(disposed()).size >= 4);
  await handOver(leader);
  await former.run("set", "k", "x");
  await inStep(nodes);
  expect(await leader.run("get", "k")).toBe("$1\r\nx\r\n");
  await closeAll(nodes);
});

test("membership: clients that block at a deposed leader get an error, no element", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b");
  const leader = await leaderOf(nodes);
  const reply = new RespWriter();
  let answered = 0;
  const client = testClient(reply, () => answered++);
  leader.node.engine.write(client, blpop as CommandSpec, 0, Args.of("q", "0"));
  await until(() => leader.node.engine.blocked.count === 1);
  const other = nodes.find((one) => one !== leader) as TestNode;
  const { nodeId } = other.node.status();
  cluster.group.mayLead = (id) => id === nodeId;
  cluster.depose();
  await leaderOf([other]);
  expect(await other.run("rpush", "q", "element")).toBe(":1\r\n");
  expect(await other.run("lpop", "q")).toBe("$7\r\nelement\r\n");
  await until(() => answered === 1);
  expect(reply.take().toString()).toMatch(/^-UNBLOCKED force unblock from blocking operation/);
  // The old leader serves again when its turn comes.
  cluster.group.mayLead = (id) => id !== nodeId;
  cluster.depose();
  await leaderOf([leader]);
  expect(await leader.run("rpush", "q", "element")).toBe(":1\r\n");
  await closeAll(nodes);
});

test("membership: clients do not wait for a log that does not answer", async () => {
  const cluster = new TestCluster();
  const node = await cluster.open("a");
  const { group } = cluster;
  // A log that confirms every read still accepts writes.
  Object.defineProperty(group.leader, "mayRead", { get: () => false });
  await pause(10_000);
  expect(node.node.cluster?.leads).toBe(true);
  group.answers = false;
  const reply = new RespWriter();
  let abandoned = 0;
  const client = { ...testClient(reply, () => {}), abandon: () => abandoned++ };
  node.node.engine.write(client, set as CommandSpec, 0, Args.of("k", "v"));
  await pause(10_000);
  expect(abandoned).toBeGreaterThan(0);
  expect(node.node.cluster?.leads).toBe(false);
  group.answers = true;
  group.changed();
  await until(() => node.node.cluster?.leads === true);
  expect(await node.run("get", "k")).toBe("$1\r\nv\r\n");
  await node.node.close();
});

test("membership: a retirement names a stopped node before it purges the log", async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b");
  await nodes.pop()?.node.close();
  // etcd's log keeps every entry that only one store has.
  cluster.group.truncates = false;
  const { node } = await leaderOf(nodes);
  await node.rotate("log");
  await expect(node.keys.retire(fresh(), 2)).rejects.toThrow(/KEY_NODE_DOWN.*node b/);
  await closeAll(nodes);
});

test("membership: a node that was off while its key was retired gets a new store", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = await started(cluster, "a", "b", "c");
  cluster.group.mayLead = (id) => id !== "c";
  if ((await leaderOf(nodes)) === nodes[2]) cluster.depose();
  const leader = await leaderOf(nodes.slice(0, 2));
  for (let n = 0; n < 40; n++) await leader.run("set", `k${n}`, "v".repeat(10_000));
  await inStep(nodes);
  for (const { node } of nodes) await node.checkpoint();
  await nodes.pop()?.node.close();
  cluster.group.truncates = false;
  await leader.node.keys.rotate(fresh(), "storage", 0);
  for (const { node } of nodes) {
    await node.keys.startRewrite(fresh(), 1, 0);
    await until(() => node.keys.rewrite(1)?.state === "done");
  }
  await expect(leader.node.keys.retire(fresh(), 1)).rejects.toMatchObject({
    code: "KEY_NODE_DOWN",
    message: expect.stringMatching(/node c, last seen at c:6379/),
  });
  await leader.node.cluster?.remove("c");
  // The log keeps all entries, so the removal of the old wrapped keys does not end.
  const retired = leader.node.keys.retire(fresh(), 1).catch(() => {});
  await until(() => leader.node.status().keys.some(({ state }) => state === "retired"));
  const again = await cluster.open("c");
  await until(() => again.alarms.some((text) => /snapshot-received/.test(text)));
  await inStep([...nodes, again]);
  expect(hashOf(again)).toBe(hashOf(leader));
  await retired;
  await closeAll([...nodes, again]);
});
