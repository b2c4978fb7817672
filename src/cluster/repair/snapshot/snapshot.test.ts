// Goal: a node whose next entry is no longer in the log gets the whole state from another one, with
// all data types, while that one serves. A crash at any moment leaves a node that begins again.
// Nobody can cut off, reorder or change the stream unnoticed.
// Method: whole nodes with in-memory disks, and the encrypted stream itself.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { StrongroomError } from "../../../base/errors.ts";
import { fresh, type TestNode } from "../../../node/testing/harness.ts";
import { interceptCall } from "../../../node/testing/local-peers.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import type { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { PeerNetwork } from "../../../replica/peers/peer-network.ts";
import type { LocalMember } from "../../../storage/log/cluster-log.ts";
import { registerWriterCall } from "../../storage-registration.ts";
import { closeAll, hashOf, inStep, leaderOf, TestCluster } from "../../testing/nodes.ts";
import { encodeHeader, SnapshotChunks } from "./chunks.ts";

/** Writes values of all types, some of them in many pages. */
async function fill({ run, exec }: TestNode): Promise<void> {
  for (let from = 0; from < 300; from += 50) {
    const numbers = Array.from({ length: 50 }, (_, n) => `${from + n}`);
    await exec(
      ...numbers.flatMap((n) => [
        ["set", `string ${n}`, "v".repeat(Number(n) * 10)],
        ["hset", "hash", `field ${n}`, "w".repeat(200)],
        ["rpush", "list", `element ${n}`.repeat(20)],
        ["zadd", "scores", n, `member ${n}`],
        ["sadd", "members", `member ${n}`],
        ["xadd", "stream", `${n}-1`, "n", n.repeat(50)],
      ]),
    );
  }
  await run("pfadd", "sketch", "a", "b");
  await run("set", "short", "v", "px", "3600000");
}

/** Waits until the log no longer has its first entry. */
async function truncate(nodes: readonly TestNode[], cluster: TestCluster): Promise<void> {
  while (cluster.group.first === 1) for (const { node } of nodes) await node.checkpoint();
}

test("snapshot: a new and a wiped node get all data while the others serve", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  await fill(leader);
  await truncate(nodes, cluster);
  let writes = 0;
  let ends = false;
  const busy = (async () => {
    for (; !ends; writes++) await leader.run("incr", "n");
  })();
  nodes.push(await cluster.open("c"));
  ends = true;
  await busy;
  expect(nodes[2]?.alarms.join("\n")).toMatch("snapshot-received");
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  expect(await nodes[2]?.run("get", "n")).toContain(`${writes}`);
  expect(cluster.disks.get("b")?.list("/data")).not.toContain("snapshot");
  // The new node can lead, and restarts from its own files.
  await nodes[2]?.node.close();
  nodes[2] = await cluster.open("c");
  expect(nodes[2].alarms.join("\n")).not.toMatch("snapshot-received");
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  // A node that was killed while it received a snapshot begins again.
  await nodes[2]?.node.close();
  const disk = cluster.disks.get("c") as MemoryDisk;
  disk.replaceFile("/data/incoming", Buffer.alloc(0));
  disk.unlink("/data/store/MANIFEST");
  nodes[2] = await cluster.open("c");
  expect(nodes[2].alarms.join("\n")).toMatch("snapshot-received");
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  await closeAll(nodes);
});

test("snapshot: a transfer continues after lost connections while the sender writes", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  await fill(leader);
  await truncate(nodes, cluster);
  const peers = cluster.peers.at("c");
  const network = peers.network as PeerNetwork;
  const { snapshot: whole } = network;
  let losses = 0;
  // No connection lasts for the whole store.
  network.snapshot = async function* (member, need, held) {
    await leader.run("incr", "n");
    let bytes = 0;
    for await (const chunk of whole(member, need, held)) {
      if (bytes > 300_000) throw new StrongroomError("PEER_UNREACHABLE", `loss ${++losses}`);
      bytes += chunk.length;
      yield chunk;
    }
  };
  const root = cluster.storage.connect(Date.now);
  const parts = { root, peers, peerAddress: "c", clientAddress: "c:6379" };
  nodes.push(await cluster.open("c", {}, { cluster: parts }));
  expect(losses).toBeGreaterThan(0);
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  await closeAll(nodes);
});

test.for(["during the transfer", "before the replay", "during a restart"])(
  "snapshot: only new files are sent if the log moves on %s",
  async (when) => {
    const cluster = new TestCluster();
    const nodes = [await cluster.open("a"), await cluster.open("b")];
    const leader = await leaderOf(nodes);
    await fill(leader);
    await truncate(nodes, cluster);
    const totals: number[] = [];
    let isReceived = false;
    let hasMoved = false;
    let opened = 0;
    const moveOn = async (now: string): Promise<void> => {
      if (now !== when || !isReceived || hasMoved) return;
      hasMoved = true;
      for (let n = 0; n < 3; n++) await leader.run("incr", "n");
      await inStep(nodes);
      for (const { node } of nodes) await node.checkpoint();
      cluster.group.drop(cluster.group.last);
      // The sender becomes the leader, which a new transfer would avoid.
      cluster.group.mayLead = (id) => id !== leader.node.status().nodeId;
      cluster.depose();
      await leaderOf(nodes);
    };
    const copying = (done: number, total: number): void => {
      if (done === 0) totals.push(total);
      isReceived ||= done === total;
    };
    const open = () => {
      const peers = cluster.peers.at("c");
      const network = peers.network as PeerNetwork;
      const { snapshot } = network;
      network.snapshot = async function* (...request) {
        for await (const chunk of snapshot(...request)) {
          await moveOn("during the transfer");
          yield chunk;
        }
      };
      const root = cluster.storage.connect(Date.now);
      root.enroll = () => moveOn("before the replay").then(() => void opened++);
      const parts = { root, peers, peerAddress: "c", clientAddress: "c:6379" };
      const stopping = () => when === "during a restart" && isReceived && !hasMoved;
      return cluster.open("c", {}, { cluster: parts, copying, stopping });
    };
    if (when === "during a restart") await expect(open()).rejects.toThrow("NODE_STOPPING");
    await moveOn("during a restart");
    nodes.push(await open());
    expect(totals).toHaveLength(2);
    expect(totals[1]).toBeLessThan(totals[0] / 5);
    if (when === "during the transfer") expect(opened, "an outdated store stays closed").toBe(2);
    expect(cluster.disks.get("c")?.list("/data")).not.toContain("snapshot");
    await inStep(nodes);
    expect(new Set(nodes.map(hashOf)).size).toBe(1);
    await closeAll(nodes);
  },
);

test("snapshot: the log keeps the next entries while the node opens its new store", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  await fill(leader);
  await truncate(nodes, cluster);
  const root = cluster.storage.connect(Date.now);
  let received = 0;
  const others = async (): Promise<void> => {
    await leader.run("incr", "n");
    for (const { node } of nodes) await node.checkpoint();
  };
  const slow = {
    place: root.place,
    keyring: () => root.keyring(),
    createKeyring: (document: Uint8Array) => root.createKeyring(document),
    replaceKeyring: (seen: Uint8Array, next: Uint8Array) => root.replaceKeyring(seen, next),
    recovery: root.recovery,
    nodes: () => root.nodes(),
    enroll: (...of: Parameters<typeof root.enroll>) => root.enroll(...of),
    forget: (nodeId: string) => root.forget(nodeId),
    close: () => root.close(),
    examine: () => root.examine(),
    openLog: async (self: LocalMember) => {
      if (received > 0 && received < 5) for (let n = 0; n < 3; n++) await others();
      return root.openLog(self);
    },
  };
  const parts = { peers: cluster.peers.at("c"), peerAddress: "c", clientAddress: "c:6379" };
  const alarm = (event: string): void => void (event === "snapshot-received" && received++);
  nodes.push(await cluster.open("c", {}, { cluster: { root: slow, ...parts }, alarm }));
  expect(received).toBe(1);
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  await closeAll(nodes);
});

test("snapshot: a running node that was left behind takes one without a restart", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b"), await cluster.open("c")];
  cluster.group.mayLead = (id) => id !== "c";
  if ((await leaderOf(nodes)) === nodes[2]) cluster.depose();
  const leader = await leaderOf(nodes.slice(0, 2));
  const behind = nodes[2];
  const view = behind.node.cluster;
  const { engine } = behind.node;
  await fill(leader);
  cluster.group.delivers = (id) => id !== "c";
  for (let n = 0; n < 3; n++) await leader.run("incr", "n");
  for (const { node } of nodes.slice(0, 2)) await node.checkpoint();
  cluster.group.drop(cluster.group.last);
  const heard: (boolean | undefined)[] = [];
  view?.onChange(() => heard.push(view.mayReadLocally));
  const engines: unknown[] = [];
  const changes: unknown[] = [];
  engine.attach({ replaced: (next) => engines.push(next) });
  engine.attach({ keysChanged: (keys) => changes.push(keys && [...keys]) });
  await leader.node.engine.users.set("ann", ["on"]);
  cluster.group.delivers = () => true;
  cluster.group.changed();
  await until(() => behind.node.status().state === "serving" && engines.length > 0);
  expect(behind.alarms.join("\n")).toMatch(/left-behind: .*snapshot-received/s);
  expect(engines.at(-1)).toBe(behind.node.engine);
  expect(behind.node.engine).not.toBe(engine);
  expect(heard).toContain(false);
  await until(() => view?.mayReadLocally === true);
  expect(behind.node.cluster).toBe(view);
  expect(view?.members).toHaveLength(3);
  await leader.run("incr", "n");
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
  // Front ends keep their observers and their users, and learn that all keys may have changed.
  expect([changes[0], changes.at(-1)]).toEqual([null, ["n"]]);
  expect(engine.users.get("ann")?.enabled).toBe(true);
  // The same process can lead later.
  cluster.group.mayLead = (id) => id === "c";
  cluster.depose();
  await leaderOf([behind]);
  expect(await behind.run("incr", "n")).toBe(":5\r\n");
  await closeAll(nodes);
});

test("snapshot: a node can be closed while it waits for a snapshot", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  cluster.group.mayLead = (id) => id !== "b";
  if ((await leaderOf(nodes)) === nodes[1]) cluster.depose();
  const [leader, behind] = nodes as [TestNode, TestNode];
  await leaderOf([leader]);
  cluster.group.delivers = (id) => id !== "b";
  for (let n = 0; n < 3; n++) await leader.run("incr", "n");
  await leader.node.checkpoint();
  cluster.group.drop(cluster.group.last);
  await leader.node.close();
  cluster.group.delivers = () => true;
  cluster.group.changed();
  await until(() => behind.alarms.some((text) => /^snapshot-waits/.test(text)));
  await behind.node.close();
});

const header = encodeHeader({
  cluster: Buffer.alloc(16, 1),
  group: 0,
  index: 7,
  logDigest: Buffer.alloc(32, 2),
  salt: Buffer.alloc(32, 3),
});

test("snapshot: it opens with a key that neither its records nor etcd have yet", async () => {
  const cluster = new TestCluster();
  const rareFlushes = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };
  const nodes = [await cluster.open("a", rareFlushes), await cluster.open("b", rareFlushes)];
  await nodes[0].run("set", "k", "v");
  await truncate(nodes, cluster);
  const root = cluster.storage.connect(Date.now);
  const outdated = await root.keyring();
  await nodes[0].node.keys.rotate(fresh(), "storage", 0);
  await inStep(nodes);
  // After a restart, a node replays the rotation, but cannot flush it until it has registered.
  await cluster.kill(nodes[1]);
  const at = (name: string) => ({ peerAddress: name, clientAddress: `${name}:6379` });
  const asked = Promise.withResolvers<void>();
  const allowed = Promise.withResolvers<void>();
  const peers = interceptCall(cluster.peers.at("b"), registerWriterCall, (send) => {
    asked.resolve();
    return allowed.promise.then(send);
  });
  const restarted = cluster.open("b", rareFlushes, {
    cluster: { ...at("b"), root: cluster.storage.connect(Date.now), peers },
  });
  await asked.promise;
  root.keyring = async () => outdated;
  const parts = { ...at("c"), root, peers: cluster.peers.at("c") };
  const added = await cluster.open("c", {}, { cluster: parts });
  allowed.resolve();
  expect(added.alarms.join("\n")).toMatch(/snapshot-received.* from node b/);
  expect(await added.run("get", "k")).toBe("$1\r\nv\r\n");
  await closeAll([nodes[0], await restarted, added]);
});

test("snapshot: a chunk opens only in its place, unchanged, and with its header", () => {
  const primitives = loadPrimitives();
  const secret = Buffer.alloc(32, 9);
  const sealer = new SnapshotChunks(primitives, secret, header);
  const texts = ["one", "two", "three"].map((text) => Buffer.from(text));
  const chunks = texts.map((text, n) => sealer.seal(text, n === 2));
  const opener = () => new SnapshotChunks(primitives, secret, header);
  const copy = (n: number) => Buffer.from(chunks[n]);
  const whole = opener();
  for (const [n, text] of texts.entries())
    expect(whole.open(copy(n))).toEqual({ text, last: n === 2 });
  const refused = { code: "CRYPTO_TAG_MISMATCH" };
  const refuses = (chunk: Buffer, by = opener()) =>
    expect(() => by.open(chunk)).toThrow(expect.objectContaining(refused));
  refuses(copy(1));
  for (let bit = 0; bit < copy(0).length * 8; bit++) {
    const changed = copy(0);
    changed[bit >> 3] = changed[bit >> 3] ^ (1 << (bit & 7));
    refuses(changed);
  }
  const repeated = opener();
  repeated.open(copy(0));
  refuses(copy(0), repeated);
  const other = Buffer.from(header);
  other[30] = other[30] ^ 1;
  refuses(copy(0), new SnapshotChunks(primitives, secret, other));
  refuses(copy(0), new SnapshotChunks(primitives, Buffer.alloc(32, 8), header));
});

test("snapshot: a node that has waited for a sender names a full disk with a code", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  await (await leaderOf(nodes)).run("incr", "n");
  await truncate(nodes, cluster);
  cluster.peers.unreachable.add("c");
  const late = await cluster.start("c");
  cluster.disks.get("c")?.fail("write", "ENOSPC", 100, (path) => path.endsWith(".segment"));
  cluster.peers.unreachable.clear();
  await expect(late.node.joined).rejects.toMatchObject({ code: "DATA_DIR_UNUSABLE" });
  await closeAll([late, ...nodes]);
});
