// Goal: no loss or restore of etcd, and no order of an operator's steps, destroys the newest data.
// Method: whole nodes on a real etcd, whose files are deleted or replaced by older ones.
// @module-tag etcd

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import {
  closeAll,
  hashOf,
  inStep,
  leaderOf,
  recover,
  untilMembersSeen,
  untilWaiting,
} from "../../src/cluster/testing/nodes.ts";
import { SessionStarts } from "../../src/control/positions.ts";
import { fresh, type TestNode } from "../../src/node/testing/harness.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { systemScheduler } from "../../src/platform/process/scheduler.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { closeEtcdLogs } from "../../src/storage/log/etcd/close.ts";
import { Network } from "../support/cuttable.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { newRoot } from "../support/etcd-log.ts";
import { EtcdNodes } from "../support/etcd-nodes.ts";
import { AttackedCluster } from "../support/hostile.ts";

let etcd: EtcdCluster;
beforeAll(async () => {
  etcd = await EtcdCluster.start({ flags: ["--heartbeat-interval=20", "--election-timeout=100"] });
});
afterAll(() => etcd.stop());

const rareFlushes = { flushIntervalMs: 600_000, flushBytes: 1 << 20 };
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

function startAll(cluster: EtcdNodes, names: string, options = {}): Promise<TestNode[]> {
  return Promise.all([...names].map((name) => cluster.start(name, { founders: 3, ...options })));
}

async function count(nodes: readonly TestNode[], times: number): Promise<void> {
  const leader = await leaderOf(nodes);
  for (let n = 0; n < times; n++) expect(await leader.run("incr", "n")).toMatch(/^:/);
  await inStep(nodes);
}

/** All nodes serve the same data, and the counter has this value. */
async function requireCount(nodes: readonly TestNode[], value: number): Promise<void> {
  await until(() => nodes.every(({ node }) => node.cluster?.mayReadLocally === true));
  expect(await (await leaderOf(nodes)).run("get", "n")).toBe(bulk(String(value)));
  await inStep(nodes);
  expect(new Set(nodes.map(hashOf)).size).toBe(1);
}

/** Stops all nodes, and restores etcd. Node a has counted to 10, etcd to 20, b and c to 50. */
async function restored(): Promise<EtcdNodes> {
  const cluster = new EtcdNodes(etcd);
  const [a, ...others] = await startAll(cluster, "abc");
  await count([a, ...others], 10);
  await a.node.close();
  await count(others, 10);
  await closeAll(others);
  await etcd.interrupt("save");
  const again = await startAll(cluster, "bc");
  await count(again, 30);
  await closeAll(again);
  await etcd.interrupt("restore");
  return cluster;
}

test("etcd lost: running nodes keep unflushed writes, and continue without a restart", async () => {
  const cluster = new EtcdNodes(etcd);
  const nodes = await startAll(cluster, "abc", rareFlushes);
  await count(nodes, 40);
  expect(await recover(nodes[0], { nodes: 3 })).toMatchObject({ phase: "intact" });
  await etcd.interrupt("lose");
  await untilWaiting(nodes, "LOG_LOST");
  for (const { node, run, alarms } of nodes) {
    await until(() => alarms.some((text) => text.startsWith("recovery-needed")));
    expect(node.status().durableIndex).toBe(node.status().appliedIndex);
    expect(await run("incr", "n")).toContain("LOG_LOST");
  }
  // Two operators act concurrently.
  const ends = await Promise.all([0, 1].map((at) => recover(nodes[at], { nodes: 3 })));
  expect(ends.map(({ phase }) => phase)).toContain("done");
  await requireCount(nodes, 40);
  nodes.push(await cluster.open("d", { founders: undefined }));
  await count(nodes, 1);
  await requireCount(nodes, 41);
  await closeAll(nodes);
});

test("etcd restored and closed: an outdated node does not lead, and the newest wins", async () => {
  const cluster = await restored();
  await cluster.operate((recovery) => recovery.close());
  // A node that has lost its disk replays the restored log, and must not count.
  const nodes = await startAll(cluster, "ad");
  await untilWaiting(nodes, "LOG_LOST");
  const early = await recover(nodes[0], { nodes: 2 }, (progress) => {
    return progress.nodes.map(({ state }) => state).join() === "ready,empty";
  });
  expect(early.phase).toBe("positions");
  nodes.push(...(await startAll(cluster, "bc")));
  const { phase, chosen } = await recover(nodes[0], { nodes: 3 });
  expect([phase, chosen]).toEqual(["done", expect.stringMatching(/[bc]/)]);
  await requireCount(nodes, 50);
  await closeAll(nodes);
});

test("etcd restored: a newer node stops an outdated leader; only --from decides", async () => {
  const cluster = await restored();
  const a = await cluster.open("a");
  await count([a], 1);
  const nodes = [a, ...(await startAll(cluster, "bc"))];
  await untilWaiting(nodes, "LOG_LOST");
  expect(await recover(a, { nodes: 3 })).toMatchObject({ phase: "fork" });
  await expect(recover(a, { from: "z" })).rejects.toMatchObject({ code: "CLUSTER_NODE_UNKNOWN" });
  expect(await recover(a, { from: "b" })).toMatchObject({ phase: "done", chosen: "b" });
  await until(() => a.alarms.some((text) => text.startsWith("history-forked")));
  expect(await a.run("get", "n")).toBe(bulk("21"));
  // The losing node does not block a rotation.
  await (await leaderOf(nodes)).node.keys.rotate(fresh(), "storage", 0);
  expect(await recover(nodes[1], { nodes: 2 })).toMatchObject({ phase: "intact" });
  await closeAll(nodes);
});

test("etcd restored: no snapshot of another history replaces the newest store", async () => {
  const cluster = await restored();
  const others = [await cluster.open("a"), await cluster.open("d")];
  await count(others, 100);
  await (await leaderOf(others)).node.keys.rotate(fresh(), "storage", 0);
  for (const { node } of others) await node.checkpoint();
  const keyringFile = () => cluster.disks.get("b")?.readFile("/data/encryption/keys.json");
  const before = keyringFile();
  // First the log still has the other entry at the node's index, and later it does not.
  for (const cause of ["the log has a different entry there", "no other node has it"]) {
    const b = await cluster.start("b");
    await until(() => b.node.status().writesRefused?.includes(cause) === true);
    expect(await b.run("get", "n")).toBe(bulk("50"));
    // A waiting node does not keep entries in the log.
    await until(async () => (await cluster.purge()) > b.node.status().appliedIndex + 1);
    await b.node.close();
  }
  expect(keyringFile()).toEqual(before);
  // The operator prefers the older history. The nodes of the other one cannot stop it.
  const b = await cluster.start("b");
  expect(await recover(b, { from: "b" })).toMatchObject({ phase: "done" });
  await untilWaiting(others, "LOG_REPLACED");
  const nodes = [b, await cluster.open("c")];
  await count(nodes, 1);
  await requireCount(nodes, 51);
  for (const { run } of others) expect(await run("get", "n")).toBe(bulk("120"));
  await closeAll([...nodes, ...others]);
});

test("recovery: it refuses while etcd has entries that no running node has", async () => {
  const cluster = new EtcdNodes(etcd);
  const [a, ...others] = await startAll(cluster, "abc");
  await count([a, ...others], 5);
  await a.node.close();
  await count(others, 5);
  await until(async () => (await cluster.purge()) > a.node.status().appliedIndex + 2);
  await closeAll(others);
  const nodes = await startAll(cluster, "a");
  await untilWaiting(nodes, "NODE_NO_SENDER");
  await cluster.operate((recovery) => recovery.close());
  expect(await recover(nodes[0], { nodes: 1 })).toMatchObject({ phase: "later-entries" });
  nodes.push(await cluster.start("b"));
  expect(await recover(nodes[0], { nodes: 2 })).toMatchObject({ phase: "done", chosen: "b" });
  await requireCount(nodes, 10);
  await closeAll(nodes);
});

test("recovery: entries that only etcd has stay, and no node adopts before the wait", async () => {
  const cluster = new EtcdNodes(etcd);
  const killed = await startAll(cluster, "abc", rareFlushes);
  await count(killed, 25);
  await Promise.all(killed.map((node) => cluster.kill(node)));
  await cluster.operate((recovery) => recovery.close());
  const nodes = await Promise.all([
    cluster.start("a", { recoveryWaitMs: undefined }),
    ...[..."bc"].map((name) => cluster.start(name)),
  ]);
  const waited = await recover(nodes[0], { nodes: 3 }, (progress) => {
    return progress.nodes.filter(({ state }) => state === "ready").length === 3;
  });
  expect(waited).toMatchObject({ phase: "closed", chosen: "" });
  expect(await recover(nodes[1], { nodes: 3 })).toMatchObject({ phase: "done" });
  await requireCount(nodes, 25);
  await closeAll(nodes);
});

test("recovery: keys whose entries are lost give way to new keys with the same ids", async () => {
  const cluster = new EtcdNodes(etcd);
  const killed = await startAll(cluster, "abc", rareFlushes);
  await count(killed, 5);
  for (const { node } of killed) await node.checkpoint();
  const lost = await (await leaderOf(killed)).node.keys.rotate(fresh(), "log", 0);
  await inStep(killed);
  await Promise.all(killed.map((node) => cluster.kill(node)));
  await etcd.interrupt("lose");
  const nodes = await startAll(cluster, "ab");
  expect(await recover(nodes[0], { nodes: 2 })).toMatchObject({ phase: "done" });
  await requireCount(nodes, 5);
  const again = await (await leaderOf(nodes)).node.keys.rotate(fresh(), "storage", 0);
  expect(again.keyId).toBe(lost.keyId);
  await count(nodes, 5);
  await until(async () => {
    for (const { node } of nodes) await node.checkpoint();
    return (await cluster.purge()) > again.appliedIndex;
  });
  nodes.push(await cluster.open("c"));
  expect(nodes[2].alarms.join()).toContain("snapshot-received");
  await requireCount(nodes, 10);
  await closeAll(nodes);
});

test.for(["nothing else", "a key change that no store has"])(
  "recovery: a node takes part after it has missed a peer key and %s",
  async (missed) => {
    const cluster = new EtcdNodes(etcd);
    const [a, ...others] = await startAll(cluster, "abc", rareFlushes);
    await count([a, ...others], 5);
    await a.node.close();
    await count(others, 5);
    const { keys } = (await leaderOf(others)).node;
    await keys.rotate(fresh(), "peer", 0);
    if (missed !== "nothing else") await keys.rotate(fresh(), "log", 0);
    await Promise.all(others.map((node) => cluster.kill(node)));
    await etcd.interrupt("lose");
    const nodes = await startAll(cluster, "abc");
    expect(await recover(nodes[0], { nodes: 3 })).toMatchObject({ phase: "done" });
    await requireCount(nodes, 10);
    await closeAll(nodes);
  },
);

test("recovery: a rotation of the peer key survives the loss of the leader and etcd", async () => {
  const cluster = new EtcdNodes(etcd);
  const [a, ...others] = await startAll(cluster, "abc", rareFlushes);
  await count([a, ...others], 5);
  await a.node.close();
  await count(others, 5);
  const leader = await leaderOf(others);
  await leader.node.keys.rotate(fresh(), "peer", 0);
  await Promise.all(others.map((node) => cluster.kill(node)));
  await etcd.interrupt("lose");
  const nodes = await startAll(cluster, leader === others[0] ? "ac" : "ab");
  expect(await recover(nodes[0], { nodes: 2 })).toMatchObject({ phase: "done" });
  await requireCount(nodes, 10);
  await closeAll(nodes);
});

test("recovery: a chosen node that missed a peer key rotation skips that key's id", async () => {
  const cluster = new EtcdNodes(etcd);
  const [a, ...others] = await startAll(cluster, "abc");
  await count([a, ...others], 5);
  await a.node.close();
  const { keyId } = await (await leaderOf(others)).node.keys.rotate(fresh(), "peer", 0);
  await closeAll(others);
  await etcd.interrupt("lose");
  const nodes = await startAll(cluster, "ab");
  expect(await recover(nodes[0], { nodes: 2, from: "a" })).toMatchObject({ phase: "done" });
  // Other groups never accept an id up to the highest one that they have seen.
  await until(() => nodes[0].node.keys.keyring().active.peer > keyId);
  await closeAll(nodes);
});

const migrate = { encryption: "migrate" } as const;

/** Starts nodes a and b, and counts to 5 without encryption. */
async function unencrypted(cluster: EtcdNodes): Promise<TestNode[]> {
  await (await cluster.open("a", { encryption: "off" })).node.close();
  const nodes = [await cluster.open("a", migrate), await cluster.open("b", migrate)];
  await untilMembersSeen(nodes);
  await count(nodes, 5);
  return nodes;
}

/** Until its watch has reported the stop, the node would ask the other one to leave. */
async function removeStopped({ cluster }: TestNode["node"], nodeId: string): Promise<void> {
  await until(() => !cluster?.members.some((one) => one.alive && one.nodeId === nodeId));
  await cluster?.remove(nodeId);
}

/** Removes the stopped node b, migrates node a to encryption, and stops it. */
async function finishMigration({ node }: TestNode): Promise<void> {
  await removeStopped(node, "b");
  await node.keys.bootstrap(fresh());
  await node.keys.enableStorage(fresh());
  await node.keys.startRewrite(fresh(), 0, 0);
  await until(() => node.keys.rewrite(0)?.state === "done");
  await node.keys.enableLog(fresh());
  await node.close();
}

test("recovery: a node that has missed the start of a migration takes part", async () => {
  const cluster = new EtcdNodes(etcd);
  const [a, b] = await unencrypted(cluster);
  await b.node.close();
  await removeStopped(a.node, "b");
  await a.node.keys.bootstrap(fresh());
  await count([a], 5);
  await a.node.close();
  await etcd.interrupt("lose");
  const nodes = await startAll(cluster, "ab", migrate);
  expect(await recover(nodes[1], { nodes: 2 })).toMatchObject({ phase: "done", chosen: "a" });
  await requireCount(nodes, 10);
  await closeAll(nodes);
});

test("recovery: an empty node joins although an unfinished migration was offered", async () => {
  const cluster = new EtcdNodes(etcd);
  const before = await unencrypted(cluster);
  await before[0].node.keys.bootstrap(fresh());
  await inStep(before);
  await before[1].node.checkpoint();
  await before[1].node.close();
  await finishMigration(before[0]);
  await etcd.interrupt("lose");
  const b = await cluster.start("b", migrate);
  const offered = async () => (await cluster.operate((recovery) => recovery.inspect())).document;
  await until(async () => (await offered()) !== null);
  const unfinished = String(await offered());
  const a = await cluster.start("a");
  await until(async () => String(await offered()) !== unfinished);
  const nodes = [a, b, await cluster.start("c", { encryption: "on" })];
  expect(await recover(a, { nodes: 2 })).toMatchObject({ phase: "done", chosen: "a" });
  await requireCount(nodes, 5);
  await closeAll(nodes);
});

test("recovery: plaintext entries never take precedence over an encrypted log", async () => {
  const cluster = new EtcdNodes(etcd);
  await closeAll((await unencrypted(cluster)).toReversed());
  await etcd.interrupt("save");
  await finishMigration(await leaderOf([await cluster.start("a", migrate)]));
  await etcd.interrupt("restore");
  const b = await cluster.start("b", migrate);
  await count([b], 200);
  await b.node.close();
  await etcd.interrupt("lose");
  // Whoever controls etcd can put the ids of real sessions into plaintext entries.
  const contains = vi.spyOn(SessionStarts.prototype, "contains").mockReturnValue(true);
  onTestFinished(() => contains.mockRestore());
  const nodes = await startAll(cluster, "ab", migrate);
  expect(await recover(nodes[0], { nodes: 2 })).toMatchObject({ phase: "fork" });
  await closeAll(nodes);
});

test("recovery: a node with a later peer key than the chosen node says so", async () => {
  const cluster = new EtcdNodes(etcd);
  const [a, ...others] = await startAll(cluster, "abc");
  await count([a, ...others], 5);
  await a.node.close();
  await (await leaderOf(others)).node.keys.rotate(fresh(), "peer", 0);
  await inStep(others);
  await closeAll(others);
  await etcd.interrupt("lose");
  const chosen = await cluster.start("a");
  expect(await recover(chosen, { nodes: 1 })).toMatchObject({ phase: "done" });
  await count([chosen], 50);
  await chosen.node.checkpoint();
  await until(async () => (await cluster.purge()) > 50);
  const b = await cluster.start("b");
  await untilWaiting([b], "LOG_REPLACED");
  await closeAll([chosen, b]);
});

test("recovery: entries that an earlier recovery has given up are no objection", async () => {
  const cluster = await restored();
  await etcd.interrupt("lose");
  const a = await cluster.start("a");
  expect(await recover(a, { nodes: 1 })).toMatchObject({ phase: "done" });
  await requireCount([a], 10);
  await a.node.close();
  await etcd.interrupt("restore");
  await cluster.operate((recovery) => recovery.close());
  const again = await cluster.start("a");
  expect(await recover(again, { nodes: 1 })).toMatchObject({ phase: "done" });
  await requireCount([again], 10);
  await again.node.close();
});

test("founding: empty nodes create no database while one disk has the old one", async () => {
  const cluster = new EtcdNodes(etcd);
  const first = await startAll(cluster, "abc");
  await count(first, 3);
  await closeAll(first);
  await etcd.interrupt("lose");
  const alarms: string[] = [];
  const deps = { alarm: (event: string, detail: string) => void alarms.push(`${event} ${detail}`) };
  // An offer from a process that has exited does not count.
  await cluster.operate((recovery) => recovery.offer("dead:1"));
  const starting = [..."de"].map((name) => cluster.open(name, { founders: 3 }, deps));
  starting.push(cluster.open("f", { founders: undefined }, deps));
  for (const reason of ["2 of 3 founders", "without --founders"])
    await until(() => alarms.some((text) => text.includes(reason)));
  expect(await cluster.operate((recovery) => recovery.inspect())).toMatchObject({ document: null });
  const a = await cluster.start("a");
  starting.push(cluster.open("g", { founders: 1 }));
  expect(await recover(a, { nodes: 1 })).toMatchObject({ phase: "done" });
  const nodes = [a, ...(await Promise.all(starting))];
  await requireCount(nodes, 3);
  await closeAll(nodes);
});

test("recovery: a node at the root of another database does not stop that one", async () => {
  const mine = new EtcdNodes(etcd);
  const other = new EtcdNodes(etcd);
  const a = await mine.open("a");
  await count([a], 30);
  await a.node.close();
  const outsider = await other.open("b");
  mine.root = other.root;
  await expect(mine.start("a")).rejects.toMatchObject({ code: "RECOVERY_OTHER_DATABASE" });
  await count([outsider], 1);
  // An unused root is like an empty etcd.
  mine.root = `${newRoot()}/0`;
  const moved = await mine.start("a");
  expect(await recover(moved, { nodes: 1 })).toMatchObject({ phase: "done" });
  await requireCount([moved], 30);
  await closeAll([moved, outsider]);
});

test("recovery: after a second loss, a node tells the position of its store", async () => {
  const cluster = new EtcdNodes(etcd);
  const killed = await cluster.open("a", rareFlushes);
  await count([killed], 5);
  await killed.node.checkpoint();
  await count([killed], 5);
  await cluster.kill(killed);
  await cluster.operate((recovery) => recovery.close());
  const a = await cluster.start("a");
  expect(await a.run("get", "n")).toBe(bulk("10"));
  await etcd.interrupt("lose");
  await expect(recover(a, { nodes: 1 })).rejects.toThrow("RECOVERY_STORES_BEHIND");
  expect(await recover(a, { nodes: 1, acceptsOlder: true })).toMatchObject({ phase: "done" });
  await requireCount([a], 5);
  await a.node.close();
});

test("recovery: each group is closed and recovered, and the groups meet again", async () => {
  const cluster = new AttackedCluster(etcd);
  const nodes = await Promise.all(
    [0, 1].map((group) => cluster.open(`n${group}`, { group, count: 2 })),
  );
  const haveMet = () =>
    nodes.every(
      ({ node }) => node.cluster?.groups?.all.filter(({ leader }) => leader).length === 2,
    );
  await until(haveMet);
  for (const node of nodes) await count([node], 3);
  const servers = { connect: new Network().connect, endpoints: etcd.endpoints };
  const ports = { clock: systemClock, random: systemRandom, scheduler: systemScheduler };
  const close = () => closeEtcdLogs({ ...ports, servers, root: cluster.root, count: 1 }, null);
  expect(await close()).toEqual(
    [0, 1].map((group) => ({ group, wasKnown: true, isElsewhere: false })),
  );
  await untilWaiting(nodes, "LOG_LOST");
  await etcd.interrupt("lose");
  // The test skips the wait of a recovery, during which the other group would reach the new etcd.
  const directory = nodes[0].node.cluster?.groups?.directory;
  await expect.poll(() => directory?.inspect()).toMatchObject({ isBlank: false });
  for (const node of nodes) {
    expect(await recover(node, { nodes: 1 })).toMatchObject({ phase: "done" });
    await requireCount([node], 3);
  }
  await until(haveMet);
  expect(nodes.map(({ node }) => node.engine.slots.text)).toEqual(["0-8191", "8192-16383"]);
  await cluster.close();
});

test("recovery: late copies of its transactions have no effect", async () => {
  await new EtcdNodes(etcd).operate(async (recovery) => {
    const before = await recovery.inspect();
    const closure = await recovery.close();
    expect(await recovery.close()).toBe(closure);
    const entry = Buffer.from("entry");
    const document = Buffer.from("keys");
    const adoption = { closure, index: 9, entry, document, keepsEarlier: false };
    await recovery.found(Buffer.from("new"), entry);
    expect([await recovery.adopt(adoption), await recovery.adopt(adoption)]).toEqual([true, true]);
    await recovery.reportLoss(before, 100);
    expect(await recovery.inspect()).toMatchObject({ isLost: false, document });
    await recovery.close();
    expect(await recovery.adopt({ ...adoption, index: 5 })).toBe(false);
    expect(await recovery.inspect()).toMatchObject({ isLost: true, hasEntries: true });
  });
});
