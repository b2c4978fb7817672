// Goal: corruption on one member never reaches another one, heals without an operator, and never
// costs the last good copy of a record.
// Method: whole nodes with in-memory disks. Each key has its own size, which identifies its record.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { eventsOf, replicaOf } from "../../backup/write/testing/rig.ts";
import { StrongroomError } from "../../base/errors.ts";
import { corruptValue } from "../../node/testing/corruption.ts";
import { fresh } from "../../node/testing/harness.ts";
import { interceptCall } from "../../node/testing/local-peers.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { PeerNetwork } from "../../replica/peers/peer-network.ts";
import {
  closeAll,
  inStep,
  leaderOf,
  recover,
  TestCluster,
  untilWaiting,
} from "../testing/nodes.ts";
import { filled, problemOf, sizes, storeOf, unreadable, untilEvent } from "../testing/repairs.ts";
import { verifyStoreCall } from "./store-repair.ts";

test("repair: a leader with a corrupted record hands over, and takes a verified copy", async () => {
  const { nodes, corrupt } = await filled();
  corrupt("a", "x");
  expect(await unreadable(nodes.a)).toBe("x");
  await untilEvent(nodes.a, "store-repaired");
  expect(await leaderOf(Object.values(nodes))).not.toBe(nodes.a);
  expect(await unreadable(nodes.a)).toBe("");
  expect(nodes.a.node.metrics().corruption).toEqual([]);
});

test("repair: a member that a corrupted record halts outside a command is repaired", async () => {
  const { nodes, corrupt } = await filled("ab");
  corrupt("b", "x");
  await unreadable(nodes.b);
  replicaOf(nodes.b).applier.halt(new StrongroomError("STORE_RECORD_DAMAGED"));
  await untilEvent(nodes.b, "store-repaired");
  expect(await unreadable(nodes.b)).toBe("");
});

test("repair: a new node skips a corrupted sender, which then repairs itself", async () => {
  const { nodes, corrupt, wipe } = await filled();
  corrupt("b", "y");
  await (await wipe("c")).node.joined;
  expect(nodes.c.alarms.join()).toMatch(/b: .STORE_DAMAGED.*snapshot-received: .* from node a/);
  expect(await unreadable(nodes.c)).toBe("");
  await untilEvent(nodes.b, "store-repaired");
  expect(await unreadable(nodes.b)).toBe("");
});

test("repair: a receiver refuses the corruption of a sender that does not verify", async () => {
  const { nodes, corrupt, wipe } = await filled();
  corrupt("b", "y");
  const service = (nodes.b.node.cluster as unknown as { service: PeerNetwork }).service;
  const snapshot = service.snapshot.bind(service) as (...all: unknown[]) => never;
  service.snapshot = (need, held) => snapshot({ ...need, acceptsCorruption: true }, held);
  await (await wipe("c")).node.joined;
  expect(nodes.c.alarms.join()).toMatch("as received");
  expect(await unreadable(nodes.c)).toBe("");
});

test("repair: if every node has lost another record, all keep their stores", async () => {
  const { nodes, corrupt } = await filled();
  for (const [name, key] of [
    ["a", "x"],
    ["b", "y"],
    ["c", "z"],
  ] as const)
    corrupt(name, key);
  // The others have not read their records, so only the verification can tell.
  await unreadable(nodes.a);
  await until(() => Object.values(nodes).every((one) => /REPAIR_WAITS/.test(problemOf(one))));
  await pause(10_000);
  const lost = [];
  for (const one of Object.values(nodes)) lost.push(await unreadable(one));
  expect(lost).toEqual(["x", "y", "z"]);
  // The operator writes one key again, which makes that node's store a source for the others.
  await (await leaderOf(Object.values(nodes))).run("set", "x", "x".repeat(sizes.x));
  await inStep(Object.values(nodes));
  await nodes.a.node.checkpoint();
  for (const one of Object.values(nodes)) await untilEvent(one, "store-repaired");
  for (const one of Object.values(nodes)) expect(await unreadable(one)).toBe("");
});

test.for([0, 3])(
  "repair: if the verified node fails after %i chunks, no corrupted one takes its place",
  async (chunksMax) => {
    const { nodes, corrupt } = await filled();
    corrupt("b", "x");
    corrupt("c", "y");
    const network = replicaOf(nodes.b).node.peers.network as PeerNetwork;
    const snapshot = network.snapshot.bind(network);
    const spy = vi.spyOn(network, "snapshot").mockImplementation(async function* (from, ...all) {
      let chunks = 0;
      for await (const chunk of snapshot(from, ...all)) {
        if (from.nodeId === "a" && chunks++ === chunksMax) throw new StrongroomError("PEER_BEHIND");
        yield chunk;
      }
    });
    // This keeps "c" corrupted.
    vi.spyOn(replicaOf(nodes.c).clusterRole, "reopen").mockResolvedValue();
    await unreadable(nodes.b);
    await untilEvent(nodes.b, "snapshot-waits", 4);
    expect(nodes.b.alarms.join()).not.toMatch(/snapshot-received: [^,]* from node c/);
    spy.mockRestore();
    await untilEvent(nodes.b, "store-repaired");
    expect(await unreadable(nodes.b)).toBe("");
  },
);

test("repair: a node without data copies a corrupted store if there is no other", async () => {
  const { nodes, corrupt, wipe } = await filled("ab");
  corrupt("a", "x");
  await (await wipe("b")).node.joined;
  await untilEvent(nodes.b, "store-corrupted");
  expect(await unreadable(nodes.b)).toBe("x");
});

test("repair: an outdated store stays if the only other one is corrupted", async () => {
  const { nodes, start, settle, corrupt, diskOf } = await filled("ab");
  await nodes.b.node.close();
  await nodes.a.run("incr", "n");
  await settle([nodes.a]);
  corrupt("a", "x");
  const before = storeOf(diskOf("b"));
  await untilWaiting([await start("b")], "STORE_REPAIR_WAITS");
  expect(storeOf(diskOf("b"))).toEqual(before);
  await nodes.a.run("set", "x", "x".repeat(sizes.x));
  await nodes.a.node.checkpoint();
  await nodes.b.node.joined;
  expect(await unreadable(nodes.b)).toBe("");
});

test("repair: a long verification survives the loss of some of its polls", async () => {
  const { nodes, corrupt } = await filled("ab");
  const polls = new Map<string, number>();
  vi.spyOn(replicaOf(nodes.a).scrubber, "verdictFor").mockImplementation((id) => {
    const count = (polls.get(id) ?? 0) + 1;
    polls.set(id, count);
    if (count % 10 > 6) throw new StrongroomError("PEER_UNREACHABLE");
    return count < 20 ? count / 20 : "intact";
  });
  corrupt("b", "x");
  await unreadable(nodes.b);
  await untilEvent(nodes.b, "store-repaired");
  expect(polls.size).toBe(1);
});

test("repair: an outdated store waits until the sender has verified its own", async () => {
  const { cluster, nodes, start, settle } = await filled("ab");
  const at = cluster.peers.at.bind(cluster.peers);
  let declines = true;
  cluster.peers.at = (name) =>
    interceptCall(at(name), verifyStoreCall, (send) =>
      declines ? Promise.reject(new StrongroomError("PEER_BEHIND")) : send(),
    );
  await nodes.b.node.close();
  await nodes.a.run("incr", "n");
  await settle([nodes.a]);
  await untilEvent(await start("b"), "store-repair-waits");
  expect(eventsOf(nodes.b)).not.toContain("snapshot-received");
  declines = false;
  await nodes.b.node.joined;
  expect(eventsOf(nodes.b)).toContain("snapshot-received");
});

test.for(["MANIFEST", ".segment"])(
  "repair: a store with a corrupted %s waits untouched until another node has verified its own",
  async (suffix) => {
    const { nodes, start, diskOf } = await filled("ab");
    await closeAll([nodes.b, nodes.a]);
    const disk = diskOf("b");
    disk.rot(storeOf(disk).find(([path]) => path.endsWith(suffix))?.[0] as string, 30);
    const before = storeOf(disk);
    await untilWaiting([await start("b")], "STORE_REPAIR_WAITS");
    expect(nodes.b.node.status().writesRefused).toMatch(suffix);
    await pause(5000);
    expect(storeOf(disk)).toEqual(before);
    await start("a");
    await nodes.b.node.joined;
    expect(await unreadable(nodes.b)).toBe("");
    expect(eventsOf(nodes.b)).toContain("store-repaired");
  },
);

test.for(["MANIFEST", ".segment"])("repair: a store that has lost a %s heals", async (suffix) => {
  const { nodes, start, diskOf } = await filled("ab");
  await nodes.b.node.close();
  const disk = diskOf("b");
  disk.unlink(storeOf(disk).find(([path]) => path.endsWith(suffix))?.[0] as string);
  await untilEvent(await start("b"), "store-repaired");
  expect(await unreadable(nodes.b)).toBe("");
});

test("repair: a follower that halts at a corrupted record reports it, and its repair", async () => {
  const { nodes, corrupt } = await filled("ab");
  corrupt("b", "x");
  await nodes.b.node.engine.evictAll();
  // The second read of a large segment takes longer than the node stays halted.
  vi.spyOn(replicaOf(nodes.b).store, "requireIntact").mockImplementation(function* () {
    for (;;) yield 1;
  });
  await nodes.a.run("append", "x", "!");
  await untilEvent(nodes.b, "store-repaired");
  expect(eventsOf(nodes.b)).toEqual(expect.arrayContaining(["halted", "store-corrupted"]));
  expect(await unreadable(nodes.b)).toBe("");
});

test("repair: a member that has reached its daily limit does not hold up another", async () => {
  const { nodes, corrupt } = await filled();
  await replicaOf(nodes.b).node.scrubFile.save({ repairedMs: Math.floor(Date.now()) });
  corrupt("b", "x");
  await unreadable(nodes.b);
  await until(() => problemOf(nodes.b).includes("STORE_REPAIR_LIMIT"));
  corrupt("c", "y");
  await unreadable(nodes.c);
  await untilEvent(nodes.c, "store-repaired");
  expect(await unreadable(nodes.c)).toBe("");
});

test("repair: a store that does not open for another reason is refused", async () => {
  const { nodes, start, diskOf } = await filled("ab");
  await nodes.b.node.close();
  diskOf("b").replaceFile("/data/store/notes", Buffer.from("not a store file"));
  await expect(start("b")).rejects.toThrow("STORE_FILE_UNKNOWN");
});

test("repair: a second one within a day asks for a disk, even after a restart", async () => {
  const { nodes, start, corrupt } = await filled();
  corrupt("c", "x");
  await unreadable(nodes.c);
  await untilEvent(nodes.c, "store-repaired");
  await unreadable(nodes.c);
  await nodes.c.node.close();
  corrupt("c", "y");
  await start("c");
  expect(await unreadable(nodes.c)).toBe("y");
  await until(() => problemOf(nodes.c).includes("STORE_REPAIR_LIMIT"));
  await nodes.a.node.close();
  expect(await leaderOf([nodes.b, nodes.c])).toBe(nodes.b);
  const { scrubFile } = replicaOf(nodes.c).node;
  await scrubFile.save({ repairedMs: scrubFile.record.repairedMs - 86_400_000 });
  await untilEvent(nodes.c, "store-repaired");
});

test("repair: an outdated store stays if both others have lost the same record", async () => {
  const { nodes, start, settle, corrupt, diskOf, wipe } = await filled();
  await nodes.c.node.close();
  await nodes.a.run("incr", "n");
  await settle([nodes.a, nodes.b]);
  corrupt("a", "x");
  await (await wipe("b")).node.joined;
  await untilEvent(nodes.b, "store-corrupted");
  const before = storeOf(diskOf("c"));
  await untilWaiting([await start("c")], "STORE_REPAIR_WAITS");
  expect(storeOf(diskOf("c"))).toEqual(before);
});

test("repair: two members never replace their stores at the same time", async () => {
  const { nodes, corrupt } = await filled();
  corrupt("b", "x");
  corrupt("c", "y");
  const events: string[] = [];
  for (const one of [nodes.b, nodes.c]) {
    const network = replicaOf(one).node.peers.network as PeerNetwork;
    const snapshot = network.snapshot.bind(network);
    vi.spyOn(network, "snapshot").mockImplementation(async function* (...all) {
      events.push("begin");
      await pause(10_000);
      events.push("send");
      yield* snapshot(...all);
    });
  }
  await Promise.all([unreadable(nodes.b), unreadable(nodes.c)]);
  for (const one of [nodes.b, nodes.c]) await untilEvent(one, "store-repaired");
  expect(events).toEqual(["begin", "send", "begin", "send"]);
});

test("repair: attempts whose copy fails become rarer", async () => {
  const { nodes, corrupt } = await filled("ab");
  corrupt("b", "x");
  const network = replicaOf(nodes.b).node.peers.network as PeerNetwork;
  const snapshot = network.snapshot.bind(network);
  vi.spyOn(network, "snapshot").mockImplementation((member, need, held) =>
    snapshot(member, { ...need, from: (2 ** 40) as typeof need.from }, held),
  );
  await unreadable(nodes.b);
  await pause(40_000);
  const attempts = eventsOf(nodes.b).filter((one) => one === "store-repairing");
  expect(attempts.length).toBeGreaterThan(2);
  expect(attempts.length).toBeLessThan(8);
});

test("repair: a corrupted leader stays if the intact node refuses writes", async () => {
  const { nodes, corrupt } = await filled("ab");
  const full = new StrongroomError("NODE_DISK_FULL");
  vi.spyOn(replicaOf(nodes.b), "writeRefusal", "get").mockReturnValue(full);
  corrupt("a", "x");
  await unreadable(nodes.a);
  await until(() => problemOf(nodes.a).includes("none is available"));
  expect(await nodes.a.run("set", "k", "v")).toBe("+OK\r\n");
});

test("repair: a recovery does not count a node whose store does not open", async () => {
  const { cluster, nodes, start, diskOf } = await filled("ab");
  await closeAll([nodes.b, nodes.a]);
  const disk = diskOf("a");
  disk.rot(storeOf(disk).find(([path]) => path.endsWith("MANIFEST"))?.[0] as string, 30);
  await cluster.storage.connect().recovery.close();
  await start("b");
  await untilWaiting([await start("a")], "STORE_REPAIR_WAITS");
  const progress = await recover(nodes.b, { nodes: 2 }, ({ phase }) => phase === "positions");
  expect(progress.phase).toBe("positions");
  expect(progress.nodes.find(({ nodeId }) => nodeId === "a")?.state).toBe("halted");
});

test.for(["ab", "a"])(
  "repair: a member of %s reopens a store whose last flush decays during the start",
  async (names) => {
    const { cluster, nodes, start, diskOf } = await filled(names);
    const name = names.slice(-1);
    // The log keeps the next write.
    vi.spyOn(replicaOf(nodes.a).log, "truncate").mockResolvedValue();
    await nodes.a.run("set", "last", "v".repeat(6000));
    await inStep(Object.values(nodes));
    await nodes[name].node.checkpoint();
    await cluster.kill(nodes[name]);
    const disk = diskOf(name);
    const open = disk.open.bind(disk);
    const spy = vi.spyOn(disk, "open").mockImplementation((path, options) => {
      if (path.endsWith(".segment") && options.mode === "write") {
        spy.mockRestore();
        expect(corruptValue(disk, 6000)).toBe(1);
      }
      return open(path, options);
    });
    await untilEvent(await start(name), "store-corrupted");
    expect(await unreadable(nodes[name])).toBe("");
    expect(await nodes[name].run("get", "last")).toContain("v".repeat(6000));
    expect(eventsOf(nodes[name])).not.toContain("halted");
  },
);

const keyringPath = "/data/encryption/keys.json";

test("keyring file: a member that stops writes a corrupted one again", async () => {
  const { nodes, start, diskOf } = await filled("ab");
  diskOf("b").rot(keyringPath, 300);
  await nodes.b.node.close();
  expect(await unreadable(await start("b"))).toBe("");
  expect(eventsOf(nodes.b)).toEqual([]);
});

test.for(["node_id", "cluster_id", "history_id", "kek", "data", "hmac"])(
  "keyring file: with a corrupted %s, a member rebuilds it by itself",
  async (field) => {
    const { cluster, nodes, diskOf } = await filled("ab");
    const clusterId = replicaOf(nodes.b).node.keeper.document.cluster.toString("hex");
    await nodes.b.node.close();
    const disk = diskOf("b");
    const text = disk.readFile(keyringPath).toString();
    const other = (first: string): string => (first === "0" ? "1" : "0");
    const changed = text.replace(new RegExp(`(?<="${field}": ").`), other);
    disk.replaceFile(keyringPath, Buffer.from(changed));
    nodes.b = await cluster.open("b", { clusterId });
    expect(eventsOf(nodes.b)).toEqual(["sidecar-passed-over", "sidecar-rebuilt"]);
    expect(await unreadable(nodes.b)).toBe("");
  },
);

test.for(["no history", "another history", "no document"])(
  "keyring file: with %s to vouch for it, a member keeps its files, and names the remedy",
  async (kind) => {
    const { cluster, nodes, diskOf } = await filled("ab");
    await nodes.b.node.close();
    const disk = diskOf("b");
    const [[path, bytes]] = [...disk.contents()].filter(([at]) => at.endsWith("/data.json"));
    const record = JSON.parse(bytes.toString());
    if (kind === "no history") record.historyId = undefined;
    if (kind === "another history") record.historyId = "0".repeat(32);
    disk.replaceFile(path, Buffer.from(JSON.stringify(record)));
    disk.rot(keyringPath, 300);
    const files = () => [storeOf(disk), disk.readFile(keyringPath)];
    const before = files();
    const joined = kind === "no document" ? new TestCluster() : cluster;
    joined.disks.set("b", disk);
    expect(await joined.start("b").catch((error) => error.explain())).toContain(
      "--rebuild-sidecar",
    );
    expect(files()).toEqual(before);
    nodes.b = await cluster.open("b", { rebuildSidecar: true });
    expect(await unreadable(nodes.b)).toBe("");
  },
);

test("keyring file: the group's newer document is not taken for corruption", async () => {
  const { nodes, start } = await filled("ab");
  await nodes.b.node.close();
  await nodes.a.node.keys.rotate(fresh(), "storage", 0);
  await pause(1000);
  expect(await unreadable(await start("b"))).toBe("");
  expect(eventsOf(nodes.b)).not.toContain("sidecar-rebuilt");
});

test("keyring file: a rebuild right after a snapshot does not take the sender's id", async () => {
  const { cluster, nodes, diskOf, wipe } = await filled("ab");
  await (await wipe("b")).node.joined;
  await cluster.kill(nodes.b);
  diskOf("b").rot(keyringPath, 300);
  nodes.b = await cluster.open("b", { rebuildSidecar: true });
  expect(await unreadable(nodes.b)).toBe("");
});
