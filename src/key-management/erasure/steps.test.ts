// Goal: no step of an erasure reports success while deleted data may remain.
// Method: call the steps directly, or let one part of a whole cycle fail.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { caughtUp } from "../../backup/write/testing/rig.ts";
import { StrongroomError } from "../../base/errors.ts";
import { TestGroups } from "../../cluster/testing/groups.ts";
import { closeAll } from "../../cluster/testing/nodes.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { fresh } from "../../node/testing/harness.ts";
import { hset } from "../../node/testing/large-collections.ts";
import { countPages } from "../../node/testing/page-audit.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { until } from "../../platform/testing/wait.ts";
import { Args } from "../../state/commands/args.ts";
import { append } from "../../state/commands/strings/append.ts";
import { leftoverRow } from "../../state/keyspace/slots/state.ts";
import { liveOthers } from "../../storage/log/cluster-log.ts";
import { KeyRequests } from "../requests.ts";
import {
  certified,
  erase,
  eraseNow,
  shiftedClock,
  untilBlocked,
  untilState,
} from "../testing/erasing.ts";
import { type KeyNode, openPair, openSingle, placesOf, storeValue } from "../testing/group.ts";
import { listedErasures } from "./backups.ts";
import { recordPlaintextCopy } from "./copies.ts";
import { beginCycle, continueCycle } from "./cycle.ts";
import { eraseCall, readyCall } from "./deletion.ts";
import { marksOf, PrefixMatcher } from "./marks.ts";
import { countCall, flushCall, rewriteCall } from "./node-steps.ts";
import { erasureCalls } from "./operations.ts";
import { atEveryNode } from "./peers.ts";
import { erasedLater, repeatErasures } from "./restored.ts";
import { write } from "./writes.ts";

const oldData = { index: 0, keys: [1], commitTs: "0" };
const stepOf = ({ replica }: KeyNode) => replica.erasures.get("cycle")?.step;

test("node: it runs no step before it has applied the leader's entries", async () => {
  const { replica } = await openSingle();
  const ahead = { ...oldData, index: 99 };
  const steps = [
    atEveryNode(replica, flushCall, 99),
    atEveryNode(replica, rewriteCall, ahead),
    atEveryNode(replica, countCall, ahead),
  ];
  await Promise.all(steps.map((step) => expect(step).rejects.toThrow("PEER_BEHIND")));
  replica.applier.halt(new Error("the disk is read-only"));
  await expect(atEveryNode(replica, rewriteCall, { ...oldData, keys: [] })).rejects.toThrow();
});

test("node: its count fails while a key or an old tombstone is left", async () => {
  const node = await openSingle();
  const { replica } = node;
  await storeValue(node);
  await expect(atEveryNode(replica, countCall, oldData)).rejects.toThrow(/left are.*store segment/);
  vi.spyOn(replica.store.compactor, "clearTombstones").mockResolvedValue(7);
  const noKeys = { ...oldData, keys: [] };
  await expect(atEveryNode(replica, countCall, noKeys)).rejects.toThrow("old tombstones");
  expect(await atEveryNode(replica, rewriteCall, noKeys)).toEqual([7]);
});

test("node: a paused re-encryption or a corrupted segment blocks the cycle", async () => {
  const node = await openSingle();
  const { keys, replica, disk } = node;
  await node.run("set", "large", Buffer.alloc(20_000));
  await storeValue(node);
  await replica.engine.evictAll();
  await keys.rotate(fresh(), "storage", 0);
  await keys.startRewrite(fresh(), 1, 1);
  await keys.pauseRewrite(fresh(), 1);
  await expect(atEveryNode(replica, rewriteCall, oldData)).rejects.toThrow("key 1 is paused");
  for (const [path, { length }] of disk.contents())
    if (path.endsWith(".segment") && length > 20_000) disk.rot(path, 10_000);
  await keys.startRewrite(fresh(), 1, 0);
  await until(() => keys.rewrite(1)?.state === "paused");
  await expect(atEveryNode(replica, rewriteCall, oldData)).rejects.toThrow("key 1 has 1 corrupted");
  await expect(atEveryNode(replica, rewriteCall, { ...oldData, keys: [] })).rejects.toThrow(
    "1 corrupted segment",
  );
});

test("node: a step is refused while another node is down", async () => {
  const { cluster, leader, follower } = await openPair();
  await cluster.kill(follower);
  await expect(atEveryNode(leader.replica, flushCall, 0)).rejects.toThrow("KEY_NODE_DOWN");
  // That node will need the log.
  const clear = vi.spyOn(leader.replica.log, "clear");
  await erase(leader);
  await until(() => leader.alarms.join().includes("erasure-blocked"));
  expect(clear).not.toHaveBeenCalled();
  for (const id of ["latest", "1"])
    await expect(leader.node.erasure.statement(id)).rejects.toThrow("ERASE_NOT_CERTIFIED");
});

test("request: refused by every entry point until the log is encrypted", async () => {
  const { keys, replica } = await openSingle({ encryption: "off" });
  await keys.bootstrap(fresh());
  await keys.enableStorage(fresh());
  const asked = { id: fresh(), prefixes: 0, urgent: true, now: false };
  const { peers } = replica.node;
  await expect(peers.atLeader(eraseCall, { asked, marks: null })).rejects.toThrow("not fully");
  await expect(peers.atLeader(readyCall, null)).rejects.toThrow("not fully");
  await expect(beginCycle(replica)).rejects.toThrow("not fully");
});

test("request: too many prefixes, and other prefixes for a known id, are refused", async () => {
  const node = await openSingle();
  await expect(erase(node, "")).rejects.toThrow("none may be empty");
  await expect(erase(node, ...Array(10_001).fill("a"))).rejects.toThrow("at most 10000 prefixes");
  const other = { prefixes: [], urgent: true, now: false };
  await expect(node.node.erasure.erase(await erase(node, "a"), other)).rejects.toThrow("ID_REUSED");
});

test("request: it is not confirmed while another group is still deleting", async () => {
  const { nodes } = await new TestGroups().open();
  const [own, other] = nodes.map(replicaOf);
  await nodes[1].run("set", "t:1", "v");
  const read = vi.spyOn(other.engine, "read").mockImplementation(() => {
    throw new StrongroomError("STORE_READ_FAILED");
  });
  const id = await erase(nodes[0], "t:");
  await until(() => read.mock.calls.length > 3 && !own.erasures.isDeleting);
  expect(own.erasures.get("erasure", id)?.state).toBe("confirming");
  await closeAll(nodes);
});

test("search: a corrupted record blocks it, because it may have the prefix", async () => {
  const { shift, clock } = shiftedClock();
  const node = await openSingle({}, { clock });
  await node.run("set", "t:1", Buffer.alloc(20_000));
  await node.node.engine.evictAll();
  await node.replica.store.rotate();
  for (const [path, { length }] of node.disk.contents())
    if (path.endsWith(".segment") && length > 20_000) node.disk.rot(path, 10_000);
  const id = await erase(node, "t:");
  expect(await untilBlocked(node, id, shift)).toContain("STORE_RECORD_DAMAGED");
  expect(node.replica.erasures.isDeleting).toBe(true);
});

test("cycle: it waits for a slot migration, and for the deletion of expired keys", async () => {
  const { shift, clock } = shiftedClock();
  const node = await openSingle({}, { clock });
  const { engine, maintenance } = node.replica;
  const deleteExpired = vi.spyOn(maintenance, "deleteExpired").mockResolvedValue(false);
  const has = vi.spyOn(engine.slots.rows, "has").mockImplementation((name) => name === leftoverRow);
  const id = await erase(node);
  await until(async () => {
    shift.ms += 30_000;
    return (await node.node.erasure.status(id)).erasures[0].problem !== "";
  });
  expect(deleteExpired).not.toHaveBeenCalled();
  has.mockRestore();
  await until(() => deleteExpired.mock.calls.length > 1);
  expect(stepOf(node)).toBe("prepare");
});

test.each(["flush", "retire"])("cycle: a failing backup blocks the step %s", async (step) => {
  const { shift, clock } = shiftedClock();
  const node = await openSingle({}, { clock, destination: new MemoryObjects() });
  await storeValue(node);
  await caughtUp(node);
  const backup = node.replica.backup ?? expect.unreachable();
  const status = backup.status.bind(backup);
  vi.spyOn(backup, "status").mockImplementation(() => ({
    ...status(),
    problem: stepOf(node) === step ? "no uploads" : "",
  }));
  expect(await untilBlocked(node, await erase(node), shift)).toContain("no uploads");
  expect(node.replica.control.keys.get(1)?.state).not.toBe("retired");
});

test("cycle: the shared log loses the old entries before any node flushes", async () => {
  const { leader } = await openPair();
  await leader.run("set", "k", "v");
  const { log, node } = leader.replica;
  const { last } = log;
  const first = Promise.withResolvers<number>();
  vi.spyOn(node.peers, "atEveryNode").mockImplementationOnce(async () => {
    first.resolve(log.first);
    return [];
  });
  await erase(leader);
  expect(await first.promise).toBeGreaterThan(last);
});

test("certificate: the old keys are gone, and it lists the plaintext copies", async () => {
  const node = await openSingle();
  await storeValue(node);
  await expect(recordPlaintextCopy(node.replica, "h".repeat(65))).rejects.toThrow("FORMAT_RANGE");
  await recordPlaintextCopy(node.replica, "192.0.2.1");
  const [{ retiredKeys, unchecked }] = JSON.parse(await certified(node, await erase(node))).groups;
  expect(retiredKeys).toEqual([1, 2]);
  for (const keyId of retiredKeys) expect(await placesOf(node, keyId)).toEqual([]);
  expect(unchecked.join()).toContain("replicas at 192.0.2.1");
});

test("marks: the secret and its MAC keys are zeroed, and an empty prefix is refused", async () => {
  const { primitives } = (await openSingle()).replica.node;
  const secret = Buffer.alloc(32, 1);
  expect(() => marksOf(primitives, secret, [Buffer.alloc(0)])).toThrow("empty prefix");
  using dispose = vi.spyOn(Object.getPrototypeOf(primitives.mac(secret)), "dispose");
  const marks = marksOf(primitives, secret, [Buffer.from("t:")]);
  expect(secret).toEqual(Buffer.alloc(32));
  expect(dispose).toHaveBeenCalledTimes(1);
  new PrefixMatcher(primitives, [["id", marks]])[Symbol.dispose]();
  expect(dispose).toHaveBeenCalledTimes(2);
});

test("restore: a later erasure is repeated once, and the restored keys are retired", async () => {
  const original = await openSingle({}, { destination: new MemoryObjects() });
  const id = await erase(original, "t:");
  await untilState(original, id, "expiring");
  const listed = listedErasures(original.replica);
  const node = await openSingle();
  const { replica } = node;
  await node.run(...(hset("t:1") as [string]));
  await storeValue(node);
  // A restore runs no jobs.
  vi.spyOn(replica.jobs, "tick").mockReturnValue();
  const matches = () => erasedLater(replica, listed).match(Buffer.from("t:1"));
  const repeat = () =>
    repeatErasures(
      new KeyRequests(replica),
      listed,
      () => {},
      (work) => work(),
    );
  expect(matches()).toEqual(new Set([id]));
  const pages: number[] = [];
  const retry = (rotate: () => Promise<unknown>) => {
    pages.push(countPages(node.node).pages);
    return rotate();
  };
  expect(await repeatErasures(new KeyRequests(replica), listed, () => {}, retry)).toBe(1);
  expect(pages, "no deleted page is copied to the new keys").toEqual([0, 0]);
  expect(await node.run("keys", "*")).toBe("*1\r\n$1\r\nk\r\n");
  for (const keyId of [1, 2]) expect(await placesOf(node, keyId)).toEqual([]);
  expect([await repeat(), matches()]).toEqual([0, null]);
});

test("leader: a follower neither answers for it nor continues its cycle", async () => {
  const { leader, follower } = await openPair();
  const { replica } = follower;
  leader.kek("test:a").down = true;
  const id = await erase(leader);
  await until(() => stepOf(follower) === "rotate");
  const order = { id, prefixes: 0, now: false };
  const requests = {
    erase: { asked: order },
    share: { order },
    ready: null,
    status: id,
    statement: id,
    remind: 0,
  };
  const [member] = liveOthers(leader.replica.cluster ?? expect.unreachable());
  for (const [name, request] of Object.entries(requests)) {
    const call = erasureCalls.find((one) => one.name === `erasure.${name}`);
    await expect(
      leader.replica.node.peers.atNode(member, call as typeof readyCall, request as null),
      name,
    ).rejects.toThrow("NOT_LEADER");
  }
  const wrap = vi.spyOn(follower.kek("test:a"), "wrap");
  await expect(continueCycle(replica, new KeyRequests(replica), () => {})).rejects.toThrow(
    "NOT_LEADER",
  );
  expect(wrap).not.toHaveBeenCalled();
});

test("write: an error reply is not taken for a conflict", async () => {
  const node = await openSingle();
  await node.run("rpush", "list", "v");
  await expect(write(node.replica, append, Args.of("list", "v"))).rejects.toThrow("ERASE_BLOCKED");
});

test("request: only an urgent one is accepted while 10,000 are open", async () => {
  const node = await openSingle();
  vi.spyOn(node.replica.jobs, "tick").mockReturnValue();
  vi.spyOn(node.replica.erasures, "list").mockImplementation((kind) =>
    Array(kind === "erasure" ? 10_000 : 0).fill({ cycle: 0 }),
  );
  const request = { prefixes: [], urgent: false, now: false };
  await expect(node.node.erasure.erase(fresh(), request)).rejects.toThrow("10000 erasures");
  await erase(node);
});

test("request: refused before the node has discovered the other groups", async () => {
  const { leader } = await openPair();
  Object.assign(leader.replica.node.cluster as object, {
    groups: { own: 0, all: [], refresh: async () => {} },
  });
  await expect(erase(leader)).rejects.toThrow("CLUSTER_NOT_JOINED");
  Object.assign(leader.replica.node.cluster as object, { groups: undefined });
});

test("certificate: none is issued while the backup has no current base", async () => {
  const { shift, clock } = shiftedClock();
  const node = await openSingle({}, { clock, destination: new MemoryObjects() });
  const backup = node.replica.backup ?? expect.unreachable();
  const status = backup.status.bind(backup);
  vi.spyOn(backup, "status").mockImplementation(() =>
    Object.assign(status(), stepOf(node) === "done" && { state: "gap" }),
  );
  expect(await untilBlocked(node, await eraseNow(node), shift)).toContain("no current base");
});

test.each(["STORE_DISK_FULL", "KEY_IN_USE"])(
  "restore: it ends with %s if old records remain",
  async (code) => {
    const node = await openSingle();
    const { compactor } = node.replica.store;
    vi.spyOn(node.replica.jobs, "tick").mockReturnValue();
    await erase(node, "t:");
    const stuck = { ...compactor.rewriteProgress(1), segmentsLeft: 1, corrupted: 1 };
    if (code === "KEY_IN_USE")
      vi.spyOn(compactor, "rewriteProgress").mockReturnValueOnce(stuck).mockReturnValueOnce(stuck);
    else vi.spyOn(compactor, "clearTombstones").mockResolvedValueOnce(7).mockResolvedValueOnce(7);
    await expect(
      repeatErasures(
        new KeyRequests(node.replica),
        [],
        () => {},
        (work) => work(),
      ),
    ).rejects.toThrow(code);
  },
);

test("cycle: a node does not read its files and the log again for each old key", async () => {
  const readsWith = async (rotations: number) => {
    const { leader, follower } = await openPair();
    await storeValue(leader, follower);
    for (let n = 0; n < rotations; n++) await leader.keys.rotate(fresh(), "log", 0);
    const listings = vi.spyOn(follower.replica.store, "files");
    const logReads = vi.spyOn(follower.replica.log, "follow");
    await certified(leader, await erase(leader, "k"));
    const keys = [...follower.replica.control.keys.values()];
    expect(keys.filter(({ state }) => state === "retired")).toHaveLength(rotations + 2);
    return listings.mock.calls.length + logReads.mock.calls.length;
  };
  expect(await readsWith(20)).toBeLessThan((await readsWith(1)) + 10);
});
