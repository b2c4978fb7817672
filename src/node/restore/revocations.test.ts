// Goal: a restore finds the revocations after its time, at every feature level, and from level 6
// on also across a gap, without reading the log before the newest base backup.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { until } from "../../platform/testing/wait.ts";
import { writeRows } from "../../replica/propose/own-write.ts";
import { userRules } from "../../state/commands/server/user-rules.ts";
import { accepted, startWith } from "../../stored-settings/testing/starts.ts";
import { fresh, type TestNode } from "../testing/harness.ts";
import { atIndex, BackupRig, replicaOf, shipped } from "./testing/rig.ts";

const logins = ["a p", "b p", "c p", "d p"];
const usersOf = ({ node }: TestNode) => node.engine.users;
const missing = /later entries are missing/;

/** A database with the users a to d, and the index of its state with all of them. */
async function begin(initialLevel: number) {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const disk = new MemoryDisk();
  const node = await rig.open(disk, {}, { build: { ...thisBuild, initialLevel } });
  onTestFinished(() => node.node.close());
  await startWith(node, { password: "first" });
  for (const name of "abcd") await usersOf(node).set(name, ["on", ">p"]);
  await shipped(node);
  const target = atIndex(node.node.status().appliedIndex);
  const restoredLogins = () => rig.restored({ target }, (copy) => accepted(copy, ...logins));
  return { objects, rig, disk, node, target, restoredLogins };
}

const takeBase = (node: TestNode) => replicaOf(node).backup?.takeBase();

test.for([1, 5, 6])("level %i: revocations before and after later bases stay", async (level) => {
  const { rig, node, restoredLogins } = await begin(level);
  expect(await restoredLogins()).toBe(logins.join());
  await usersOf(node).delete(["a"]);
  await takeBase(node);
  await usersOf(node).set("b", ["off"]);
  await takeBase(node);
  await usersOf(node).set("c", ["resetpass"]);
  await shipped(node);
  expect(await restoredLogins()).toBe("d p");
  expect(rig.warnings).toEqual([]);
});

test("a raise to level 6 keeps the revocations from before it", async () => {
  const { node, restoredLogins } = await begin(5);
  await usersOf(node).delete(["a"]);
  await node.node.keys.raiseLevel(fresh(), 6);
  await takeBase(node);
  expect(await restoredLogins()).toBe("b p,c p,d p");
});

test.for([5, 6])("level %i: a write that has met a conflict revokes nothing", async (level) => {
  const { node, restoredLogins } = await begin(level);
  const outdated = [{ name: "a", from: "other", to: "" }];
  expect(await writeRows(replicaOf(node).proposer, userRules, outdated)).toBe(false);
  await shipped(node);
  expect(await restoredLogins()).toBe(logins.join());
});

test.for([5, 6])("level %i: a gap hides a revocation only below level 6", async (level) => {
  const { rig, disk, node, restoredLogins } = await begin(level);
  await node.node.close();
  const alone = await rig.openAlone(disk);
  await usersOf(alone).delete(["a"]);
  await usersOf(alone).set("b", ["+get"]);
  // Enough to truncate the log.
  for (let n = 0; n < 4; n++) await alone.run("set", "k", "2".repeat(64 << 10));
  await alone.node.checkpoint();
  await alone.node.close();
  const again = await rig.open(disk);
  await shipped(again);
  await usersOf(again).set("b", ["off"]);
  await shipped(again);
  await again.node.close();
  expect(await restoredLogins()).toBe(level === 6 ? "c p,d p" : "a p,c p,d p");
  expect(missing.test(rig.warnings.join())).toBe(level === 5);
});

test.for([5, 6])("level %i: only an old backup is read between its bases", async (level) => {
  const { objects, rig, node, restoredLogins } = await begin(level);
  await takeBase(node);
  await takeBase(node);
  await node.run("set", "k", "1");
  await shipped(node);
  await takeBase(node);
  const known = new Set(objects.objects.keys());
  // A large entry is stored in a part of its own.
  await node.exec(...[1, 2, 3].map((n) => ["set", `k${n}`, "x".repeat(400_000)]));
  await usersOf(node).delete(["a"]);
  await shipped(node);
  const parts = [...objects.objects.keys()].filter((one) => !known.has(one) && /entries/.test(one));
  await takeBase(node);
  const read = vi.spyOn(objects, "get");
  expect(await restoredLogins()).toBe("b p,c p,d p");
  expect(parts).not.toEqual([]);
  expect(read.mock.calls.some(([name]) => parts.includes(name))).toBe(level === 5);
  expect(rig.warnings).toEqual([]);
});

test("a corrupted record after the newest base is reported", async () => {
  const { objects, rig, node, restoredLogins } = await begin(6);
  await usersOf(node).delete(["a"]);
  await takeBase(node);
  const known = new Set(objects.objects.keys());
  await node.exec(...[1, 2, 3].map((n) => ["set", `k${n}`, "x".repeat(400_000)]));
  await usersOf(node).delete(["b"]);
  await shipped(node);
  await node.node.close();
  for (const [name, bytes] of objects.objects)
    if (!known.has(name) && /entries/.test(name)) bytes[bytes.length - 1] ^= 1;
  expect(await restoredLogins()).toBe("b p,c p,d p");
  expect(rig.warnings.join()).toMatch(missing);
});

test("a base lists the settings of its own index, although they keep changing", async () => {
  const { rig, node } = await begin(6);
  const replica = replicaOf(node);
  const states = new Map<number, Map<string, string>>();
  const note = () => states.set(replica.machine.appliedIndex, new Map(usersOf(node).rows.all));
  note();
  replica.afterEntry(note);
  const { linkFiles } = replica.store;
  vi.spyOn(replica.store, "linkFiles").mockImplementation(async (directory) => {
    const linked = await linkFiles.call(replica.store, directory);
    await usersOf(node).delete(["a"]);
    for (const rule of ["+get", "+set"]) await usersOf(node).set("new", [rule]);
    return linked;
  });
  await usersOf(node).set("b", ["off"]);
  const place = await takeBase(node);
  const rows = await rig.planned({}, async ([cut]) => new Map(cut.overview.base?.settingRows));
  expect(rows).toEqual(states.get(place?.index ?? 0));
  expect([rows.has("a"), rows.has("new")]).toEqual([true, false]);
});

test("thousands of later revocations are restored, and no old file undoes them", async () => {
  const { rig, node, target } = await begin(6);
  const passwords = Array.from({ length: 5000 }, (_, n) => `>${n}`);
  await usersOf(node).set("a", passwords);
  await usersOf(node).set("a", ["resetpass"]);
  await shipped(node);
  await rig.restored({ target }, async (copy) => {
    await startWith(copy, { users: ["a on >p >4999", "b on >p"], prefer: "startup" });
    expect(accepted(copy, "a p", "a 4999", "b p")).toBe("b p");
  });
});

test.for(["second", "third"])("the operator gets in with the password %s", async (password) => {
  const { rig, node, target } = await begin(6);
  await usersOf(node).configure(new Map(), "second");
  await shipped(node);
  await rig.restored({ target }, async (copy) => {
    await startWith(copy, { password });
    await until(() => usersOf(copy).isStored);
    expect(accepted(copy, "first", "second", "third")).toBe(password);
  });
});
