// Goal: `erase` deletes exactly the keys with its prefixes, the schedule meets the deadline, and no
// certificate is issued while a node may still hold deleted data.
// Method: complete nodes on in-memory disks, with clocks that the tests advance.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../../backup/write/testing/rig.ts";
import { TestGroups } from "../../cluster/testing/groups.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import { entryHeaderIn } from "../../formats/codec/log-entry.ts";
import { fresh, openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { hset } from "../../node/testing/large-collections.ts";
import { countPages } from "../../node/testing/page-audit.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { call } from "../../replica/api/call.ts";
import { Proposer } from "../../replica/propose/proposer.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { erasedKeys } from "../../state/commands/server/erasure.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { certified, erase, shiftedClock, untilBlocked, untilState } from "../testing/erasing.ts";
import { Providers } from "../testing/providers.ts";
import { checkCertificate, checkChain } from "./certificate.ts";

const code = (code: string) => expect.objectContaining({ code });
const minuteMs = 60_000;

function inDatabase({ node }: TestNode, db: number, name: string, ...args: string[]) {
  return call(node.engine, commandNamed(name) as CommandSpec, db, Args.of(...args));
}

test("erase: deletes prefixes in all databases, in bounded writes, despite SWAPDB", async () => {
  const node = await openTestNode(new MemoryDisk());
  const many = Array.from({ length: 1500 }, (_, n) => [`t:1:${n}`, "v"]).flat();
  const others = ["t:1", "t:10:a", "T:1:a", "at:1:", "t*", "u"];
  for (const db of [0, 7])
    await inDatabase(node, db, "mset", ...many, ...others.flatMap((key) => [key, "v"]));
  await inDatabase(node, 15, "rpush", "t?", ...many);
  await node.node.engine.evictAll();
  await node.run("set", "t:1:", "not flushed");
  const { write } = Proposer.prototype;
  const sizes: number[] = [];
  const spy = vi.spyOn(Proposer.prototype, "write").mockImplementation(function (
    this: Proposer,
    ...all
  ) {
    // The database that is being searched changes its number just before each deletion.
    if (all[1] === erasedKeys.code && sizes.push(all[3].count) > 0)
      void node.run("swapdb", "0", "7");
    write.apply(this, all);
  });
  const id = await erase(node, "t:1:", "t?");
  expect(await untilState(node, id, "erased")).toMatchObject({ keys: 3002, prefixes: 2 });
  spy.mockRestore();
  expect(Math.max(...sizes)).toBeLessThan(1100);
  for (const db of [0, 7])
    expect(
      String(await inDatabase(node, db, "keys", "*"))
        .split(",")
        .sort(),
    ).toEqual(others.sort());
  expect(await inDatabase(node, 15, "dbsize")).toBe(0);

  await node.run("set", "t:1:again", "v");
  const again = { prefixes: [Buffer.from("t:1:"), Buffer.from("t?")], urgent: true, now: false };
  expect(await node.node.erasure.erase(id, again)).toMatchObject({ changed: false });
  await expect(node.node.erasure.erase(id, { ...again, now: true })).rejects.toThrow(
    code("ADMIN_REQUEST_ID_REUSED"),
  );
  await expect(erase(node, "")).rejects.toThrow(code("ERASE_REFUSED"));
  expect(await node.run("exists", "t:1:again")).toBe(":1\r\n");
  expect(node.alarms).toEqual([]);
  await node.node.close();
});

test("cycle: it removes the scripts of EVAL, and keeps loaded ones", async () => {
  const node = await openTestNode(new MemoryDisk());
  const load = async (text: string) => (await node.run("script", "load", text)).slice(5, 45);
  await node.run("eval", "return 1", "0");
  await node.run("eval", "return 2", "0");
  const loaded = await load("return 2");
  await certified(node, await erase(node));
  expect(await node.run("evalsha", loaded, "0")).toBe(":2\r\n");
  expect(await node.run("evalsha", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "0")).toMatch(
    /^-NOSCRIPT/,
  );
  await node.node.close();
});

test("cycle: the keys rotate only after every node has flushed its deletions", async () => {
  const cluster = new TestCluster();
  const options = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };
  const nodes: TestNode[] = [];
  onTestFinished(() => closeAll(nodes));
  for (const name of "ab") nodes.push(await cluster.open(name, options));
  const leader = await leaderOf(nodes);
  await leader.run(...(hset("secret") as [string]));
  await inStep(nodes);
  for (const { node } of nodes) await node.engine.evictAll();
  const pages = () => nodes.map(({ node }) => countPages(node).pages);
  expect(pages()).not.toContain(0);
  // The rotation begins with a control entry, which has no key id.
  const rotating = Promise.withResolvers<number[]>();
  cluster.group.attempted = (entry) => {
    if (entryHeaderIn(entry)?.keyId === 0) rotating.resolve(pages());
  };
  await leader.run("set", "secret", "overwritten");
  await erase(leader);
  expect(await rotating.promise).toEqual([0, 0]);
});

test("erase: without a backup, the marks of the prefixes are deleted with the keys", async () => {
  const node = await openTestNode(new MemoryDisk());
  await untilState(node, await erase(node, "t:"), "deleted", "erasing", "expiring", "erased");
  expect(replicaOf(node).erasures.all("marks").size).toBe(0);
  await node.node.close();
});

test("groups: none deletes keys before all know the erasure and own every slot", async () => {
  const { shift, clock } = shiftedClock();
  const { nodes, peers } = await new TestGroups().open({}, { clock });
  onTestFinished(() => closeAll(nodes));
  const [first] = nodes;
  await first.run("set", "t:1", "v");
  const { slots } = first.node.engine;
  const lost = { name: "owned", from: "0-16383", to: "1-16383" };
  expect(await slots.change([lost])).toBe(true);
  await expect(erase(first, "t:")).rejects.toThrow(/ERASE_REFUSED.*the slots 0$/);
  await slots.change([{ ...lost, from: lost.to, to: lost.from }]);
  const id = await erase(first, "t:");
  peers.unreachable.add("g1");
  expect(await untilBlocked(first, id, shift)).toMatch(/group 1/);
  expect(await first.run("exists", "t:1")).toBe(":1\r\n");
});

test("certificate: a rotation of the peer key replaces the signing key", async () => {
  const node = await openTestNode(new MemoryDisk());
  const before = await certified(node, await erase(node, "a"));
  const oldKey = (await node.node.erasure.status("")).publicKey;
  await node.node.keys.rotate("ab".repeat(16), "peer", 0);
  const after = await certified(node, await erase(node, "b"));
  const { publicKey, formerPublicKeys } = await node.node.erasure.status("");
  await node.node.close();
  expect(formerPublicKeys).toEqual([oldKey]);
  expect(() => checkCertificate(after, [oldKey])).toThrow(code("ERASE_CERTIFICATE_INVALID"));
  checkChain(checkCertificate(before, [oldKey]), checkCertificate(after, [publicKey]), (data) =>
    nodePrimitives.sha256(data),
  );
});

test("certificate: it verifies after three more cycles, and no changed one does", {
  tags: "slow",
}, async () => {
  const node = await openTestNode(new MemoryDisk());
  const id = await erase(node, "a");
  const texts = [await certified(node, id)];
  for (let n = 0; n < 3; n++) texts.push(await certified(node, await erase(node)));
  const { publicKey } = await node.node.erasure.status("");
  expect(await certified(node, id)).toBe(texts[0]);
  await node.node.close();
  const [text] = texts;
  const all = texts.map((one) => checkCertificate(one, [publicKey]));
  const invalid = code("ERASE_CERTIFICATE_INVALID");
  const sha256 = (data: Buffer) => nodePrimitives.sha256(data);
  expect(all[0].erasures).toEqual([id]);
  checkChain(all[0], all[1], sha256);
  expect(() => checkChain(all[0], all[2], sha256)).toThrow(invalid);
  expect(() => checkCertificate(text, ["ab".repeat(32)])).toThrow(invalid);
  const compact = JSON.stringify(all[0]);
  checkCertificate(compact, [publicKey]);
  const changed = [
    ...[...compact].map(
      (one, at) => compact.slice(0, at) + (one === "1" ? "2" : "1") + compact.slice(at + 1),
    ),
    compact.replace("{", '{"note":"x",'),
    compact.replace('"cycle":', '"cycle":7,"cycle":'),
    compact.replace(/"erasures":\[.*?\]/, '"erasures":[]'),
    JSON.stringify({ ...all[0], groups: [...all[0].groups, ...all[1].groups] }),
    ...["", "null", "[]", '{"groups":[null]}', '{"groups":[]}'],
  ];
  for (const one of changed) expect(() => checkCertificate(one, [publicKey]), one).toThrow(invalid);
});

test("schedule: a cycle begins every half deadline, also if a follower asks", async () => {
  const { shift, clock } = shiftedClock();
  const cluster = new TestCluster();
  const leader = await cluster.open("a", {}, { clock });
  const follower = await cluster.open("b", { eraseWithinMs: 20 * minuteMs }, { clock });
  const summary = () => follower.node.status().erasure;
  await until(() => (summary()?.nextCycleMs ?? 0) > clock.nowMs());
  for (const number of [1, 2]) {
    expect((summary()?.nextCycleMs ?? 0) - clock.nowMs()).toBeGreaterThan(8 * minuteMs);
    expect(summary()).toMatchObject({ cycle: number - 1, late: false });
    shift.ms += 10.1 * minuteMs;
    const deletedMs = clock.nowMs();
    await until(() => summary()?.certificate === number);
    expect(summary()?.erasedBeforeMs).toBeGreaterThanOrEqual(deletedMs);
  }
  await closeAll([leader, follower]);
});

test("schedule: a start reports a deadline that it cannot keep", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  for (let n = 0; n < 5; n++) await node.run("set", `k${n}`, Buffer.alloc(1 << 20));
  await node.node.close();
  const outgrown = await openTestNode(disk, { eraseWithinMs: 3000 });
  await outgrown.node.close();
  expect(outgrown.alarms.join()).toMatch(/DEADLINE_SHORT.*at least 4s/);
  const sufficient = await openTestNode(disk, { eraseWithinMs: 4000 });
  await sufficient.node.close();
  expect(sufficient.alarms).toEqual([]);
  const clear = { encryption: "off", keks: [] } as const;
  await expect(
    openTestNode(new MemoryDisk(), { ...clear, eraseWithinMs: minuteMs }),
  ).rejects.toThrow(code("CONFIG_INVALID"));
  const plain = await openTestNode(new MemoryDisk(), clear);
  await expect(erase(plain, "a")).rejects.toThrow(code("ERASE_REFUSED"));
  await plain.node.close();
});

test("blocked: a stopped node prevents the certificate until its listed removal", async () => {
  const { shift, clock } = shiftedClock();
  const cluster = new TestCluster();
  const options = { eraseWithinMs: 20 * minuteMs };
  const nodes = [
    await cluster.open("a", options, { clock }),
    await cluster.open("b", options, { clock }),
  ];
  const stopped = await cluster.open("c", options, { clock });
  const leader = await leaderOf(nodes);
  await leader.run("set", "t:1", "v");
  await stopped.node.close();
  const id = await erase(nodes[1], "t:");
  expect(await untilBlocked(leader, id, shift)).toMatch(/KEY_NODE_DOWN.*node c/);
  expect(await leader.run("exists", "t:1")).toBe(":0\r\n");
  await expect(leader.node.erasure.statement(id)).rejects.toThrow(code("ERASE_NOT_CERTIFIED"));
  expect(leader.alarms.join()).toMatch(/erasure-blocked: \[KEY_NODE_DOWN/);
  shift.ms += 5 * minuteMs;
  await until(() => nodes.every(({ alarms }) => alarms.join().includes("erasure-late")));
  await leader.node.cluster?.remove("c");
  shift.ms += minuteMs;
  const [statement] = JSON.parse(await certified(leader, id)).groups;
  expect(statement).toMatchObject({ removedNodes: ["c"], nodes: [{}, {}] });
  await until(() => leader.node.status().erasure?.problem === "");
  await closeAll(nodes);
});

test("blocked: a cycle waits for a KEK, and lists every KEK of the retired keys", async () => {
  const { shift, clock } = shiftedClock();
  const providers = new Providers();
  const node = await openTestNode(
    new MemoryDisk(),
    { keks: ["test:a"] },
    { clock, openKek: providers.open },
  );
  await node.node.keys.configureKeks(["test:a", "test:b"]);
  await node.node.keys.replaceKek(fresh(), "test:a", "test:b");
  const kek = providers.made.get("test:b") ?? expect.unreachable();
  kek.down = true;
  const id = await erase(node, "t:");
  expect(await untilBlocked(node, id, shift)).toMatch(/KEK_UNAVAILABLE/);
  // The retirement of thousands of keys pushes the replacement out of the history.
  const { events } = replicaOf(node).control.history;
  vi.spyOn(events, "values").mockImplementation(() =>
    Map.prototype.values.call(events).filter(({ kind }) => kind !== "rewrap"),
  );
  kek.down = false;
  shift.ms += 5000;
  const [{ keksToDestroy }] = JSON.parse(await certified(node, id)).groups;
  expect(keksToDestroy.sort()).toEqual(["test:a", "test:b"]);
  await node.node.close();
});
