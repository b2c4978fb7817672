// Goal: data keys are sent only to the configured KEKs. Every KEK that opens the data still opens
// it after a rotation. A lost KEK is noticed while the data can still be saved.
// Method: nodes on an in-memory disk, with test KEKs that fail on demand and with real key files.
// @module-tag virtual-time
// @module-tag slow

import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { inStep, TestCluster } from "../cluster/testing/nodes.ts";
import type { NodeDeps } from "../node/open.ts";
import { fresh, openTestNode, type TestNode } from "../node/testing/harness.ts";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { lineOf } from "../servers/admin/doctor/problem.ts";
import { healthPages, kekProblems } from "../servers/admin/health.ts";
import { Providers } from "./testing/providers.ts";

const code = (code: string) => expect.objectContaining({ code });
const directory = mkdtempSync(join(tmpdir(), "strongroom-keks-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** Providers that cannot open some KEKs, as if a key file were missing. */
class Missing extends Providers {
  readonly missing = new Set<string>();
  readonly refused = new Set<string>();
  readonly find = (spec: string) => {
    if (this.refused.has(spec)) throw new StrongroomError("KEK_PERMISSIONS", spec);
    if (this.missing.has(spec)) throw new StrongroomError("KEK_MISSING", spec);
    return this.open(spec);
  };
}

interface Setup extends NodeDeps {
  readonly options?: Partial<NodeOptions>;
}

async function start(disk: MemoryDisk, keks: Missing, names: string[], setup: Setup = {}) {
  const { options, ...deps } = setup;
  const openKek = async (spec: string) => keks.find(spec);
  return openTestNode(disk, { keks: names, ...options }, { openKek, checksKeks: true, ...deps });
}

function shiftedClock() {
  const shift = { ms: 0 };
  const clock = {
    ...systemClock,
    monotonicMs: () => systemClock.monotonicMs() + shift.ms,
  };
  return { shift, clock };
}

const kekIdsOf = ({ node }: TestNode, id: number) =>
  node.keys.keyring().keys.find((key) => key.id === id)?.kekIds;

test("confidentiality: only configured KEKs are opened or receive keys", async () => {
  const keks = new Missing();
  const node = await start(new MemoryDisk(), keks, ["test:a"]);
  const { keys } = node.node;
  await expect(keys.addKek(fresh(), "test:b")).rejects.toThrow(code("KEK_NOT_ALLOWED"));
  await expect(keys.replaceKek(fresh(), "test:a", "test:b")).rejects.toThrow(
    code("KEK_NOT_ALLOWED"),
  );
  expect([...keks.made.keys()]).toEqual(["test:a"]);
  await keys.configureKeks(["test:a", "test:b"]);
  expect(kekIdsOf(node, 1)).toEqual(["test:a"]);
  expect(node.alarms.join()).toMatch(/kek-wraps-missing: test:b does not wrap key 1, 2, 3/);
  await keys.addKek(fresh(), "test:b");
  expect(kekIdsOf(node, 1)).toEqual(["test:a", "test:b"]);
  await node.node.close();
});

test("configuration: an invalid one changes nothing; a valid one acts like a restart", async () => {
  const keks = new Missing();
  const node = await start(new MemoryDisk(), keks, ["test:a"]);
  const { keys } = node.node;
  const ids = () => keys.keyring().keks.map(({ id }) => id);
  keks.refused.add("test:open");
  await expect(keys.configureKeks(["test:b", "test:open"])).rejects.toThrow(
    code("KEK_PERMISSIONS"),
  );
  await expect(keys.configureKeks([])).rejects.toThrow(code("KEK_NOT_CONFIGURED"));
  await expect(keys.addKek(fresh(), "test:b")).rejects.toThrow(code("KEK_NOT_ALLOWED"));
  expect(ids()).toEqual(["test:a"]);
  // A KEK that left the configuration receives no key, although it wraps the active one.
  await keys.configureKeks(["test:b"]);
  expect(ids()).toEqual(["test:b"]);
  expect(node.alarms.join()).toMatch(/kek-not-configured: test:a/);
  await expect(node.node.rotate("storage")).rejects.toThrow(code("KEK_NEEDED"));
  await keys.addKek(fresh(), "test:b");
  await keys.removeKek(fresh(), "test:a");
  await node.node.rotate("storage");
  expect(kekIdsOf(node, 4)).toEqual(["test:b"]);
  await node.node.close();
});

test("rotation: the spare KEK opens the new key, unless an operator leaves it out", async () => {
  const disk = new MemoryDisk();
  const keks = new Missing();
  await (await start(disk, keks, ["test:a", "test:b"])).node.close();
  for (const names of [["test:a"], ["test:a", "test:b"]]) {
    if (names.length === 2) keks.missing.add("test:b");
    const node = await start(disk, keks, names);
    await expect(node.node.rotate("storage")).rejects.toThrow(code("KEK_NEEDED"));
    expect(node.node.keys.keyring().keys).toHaveLength(4);
    await node.node.close();
  }
  const node = await start(disk, keks, ["test:a"]);
  const { keys } = node.node;
  const rotate = (...without: string[]) => keys.rotate(fresh(), "storage", 0, without);
  await expect(rotate("test:c")).rejects.toThrow(code("KEK_NOT_IN_USE"));
  await expect(rotate("test:a", "test:b")).rejects.toThrow(code("KEY_LAST_WRAP"));
  expect(await rotate("test:b")).toMatchObject({ keyId: 4 });
  expect(keys.history().find(({ kind }) => kind === "add")?.detail).toBe(
    "wrapped by test:a; without test:b",
  );
  // The next rotation replaces a key that this KEK does not wrap.
  await rotate();
  await node.node.close();
});

test("rotation: a KEK that was configured but never added wraps no new key", async () => {
  const disk = new MemoryDisk();
  const keks = new Missing();
  await (await start(disk, keks, ["test:a"])).node.close();
  const node = await start(disk, keks, ["test:a", "test:b"]);
  await node.node.rotate("storage");
  expect(kekIdsOf(node, 4)).toEqual(["test:a"]);
  await node.node.close();
});

test("policy: a rotation that lacks a KEK is reported, and done when it is back", async () => {
  const disk = new MemoryDisk();
  const keks = new Missing();
  await (await start(disk, keks, ["test:a", "test:b"])).node.close();
  keks.missing.add("test:b");
  const { shift, clock } = shiftedClock();
  const options = { rotateAfter: ["storage:1s"] };
  const node = await start(disk, keks, ["test:a", "test:b"], { options, clock });
  const failures = () => node.alarms.filter((text) => /rotation-failed.*KEK_NEEDED/.test(text));
  await until(() => failures().length === 1);
  expect(node.node.metrics().alarms.get("rotation-failed")).toBe(1);
  shift.ms += 61_000;
  await until(() => failures().length === 2);
  keks.missing.clear();
  shift.ms += 61_000;
  await until(() => (kekIdsOf(node, 4) ?? []).length === 2);
  await node.node.close();
});

test("bootstrap: refused while a configured KEK is missing", async () => {
  const keks = new Missing();
  keks.missing.add("test:b");
  const options = { encryption: "off" } as const;
  const node = await start(new MemoryDisk(), keks, ["test:a", "test:b"], { options });
  await expect(node.node.keys.bootstrap(fresh())).rejects.toThrow(code("KEK_MISSING"));
  await node.node.close();
});

test("key file: the node notices its loss, and the data is saved before a restart", {
  tags: "real-time",
}, async () => {
  const disk = new MemoryDisk();
  const path = join(directory, "kek");
  const other = join(directory, "other");
  for (const [name, byte] of [
    [path, 1],
    [other, 2],
  ] as const)
    writeFileSync(name, Buffer.alloc(32, byte), { mode: 0o600 });
  const { shift, clock } = shiftedClock();
  const node = await openTestNode(disk, { keks: [`file:${path}`] }, { clock, checksKeks: true });
  const { keys } = node.node;
  const health = () => keys.keyring().keks.map(({ healthy, reason }) => [healthy, reason]);
  const warnings = async () => (await healthPages(node.node, () => true)["/readyz"]?.())?.text;
  await node.run("set", "k", "v");
  await until(() => (keys.keyring().keks[0]?.checkedMs ?? 0) > 0);
  expect(await warnings()).toContain('"warnings":[]');
  renameSync(path, `${path}.gone`);
  shift.ms += 11_000;
  await until(() => node.alarms.some((text) => /kek-unhealthy.*KEK_MISSING/.test(text)));
  expect(await warnings()).toMatch(/KEK_MISSING.*no KEK can open all data after a restart/);
  // Another key in its place is no better.
  writeFileSync(path, Buffer.alloc(32, 3), { mode: 0o600 });
  shift.ms += 11_000;
  await until(() => node.alarms.some((text) => /kek-unhealthy.*KEK_REPLACED/.test(text)));
  await expect(node.node.rotate("storage")).rejects.toThrow(/KEK_NEEDED.*KEK_REPLACED/);
  await keys.configureKeks([`file:${path}`, `file:${other}`]);
  const { kekId } = await keys.addKek(fresh(), `file:${other}`);
  // The lost KEK does not count as a remaining one.
  await expect(keys.removeKek(fresh(), kekId)).rejects.toThrow(code("KEY_LAST_WRAP"));
  expect(health().map(([healthy]) => healthy)).toEqual([false, true, true]);
  await node.node.close();
  const next = await openTestNode(disk, { keks: [`file:${other}`] });
  expect(await next.run("get", "k")).toBe("$1\r\nv\r\n");
  await next.node.close();
});

test("service: a replaced key is noticed, although it wraps and unwraps", async () => {
  const keks = new Missing();
  const node = await start(new MemoryDisk(), keks, ["test:a"]);
  const { keys } = node.node;
  expect((await keys.probeKeks()).map(({ healthy }) => healthy)).toEqual([true]);
  Object.assign(keks.made.get("test:a") ?? {}, { key: Buffer.alloc(32, 9) });
  expect(await keys.probeKeks()).toMatchObject([
    { healthy: false, reason: expect.stringContaining("KEK_WRONG") },
  ]);
  await node.node.close();
});

async function withManyKeys(disk: MemoryDisk, keks: Missing) {
  const { node } = await start(disk, keks, ["test:a"], { checksKeks: false });
  for (let n = 0; n < 40; n++) await node.rotate("log");
  const kek = keks.made.get("test:a") ?? expect.unreachable();
  const unwrap = kek.unwrap.bind(kek);
  return { node, unwrap, spy: vi.spyOn(kek, "unwrap") };
}

test("service: starts and rewraps succeed with more keys than its rate limit allows", async () => {
  const disk = new MemoryDisk();
  const keks = new Missing();
  const { node, unwrap, spy } = await withManyKeys(disk, keks);
  await node.close();
  spy.mockImplementation(async (...all) => {
    expect(spy.mock.calls.length).toBeLessThan(300);
    if (spy.mock.calls.length % 25 === 0) throw new StrongroomError("KEK_UNAVAILABLE");
    return unwrap(...all);
  });
  const next = (await start(disk, keks, ["test:a", "test:b"], { checksKeks: false })).node;
  await next.keys.replaceKek(fresh(), "test:a", "test:a");
  await next.keys.addKek(fresh(), "test:b");
  await next.keys.removeKek(fresh(), "test:b");
  await next.close();
});

test("service: routine checks take turns among many keys, and stay at a broken one", async () => {
  const { node, unwrap, spy } = await withManyKeys(new MemoryDisk(), new Missing());
  const isHealthy = async (scope?: "all") => (await node.keys.probeKeks(scope))[0].healthy;
  let brokenId = 40;
  spy.mockImplementation(async (wrapped, binding) => {
    if (binding.length === 21 && binding[20] === brokenId) throw new StrongroomError("KEK_WRONG");
    return unwrap(wrapped, binding);
  });
  for (const expected of [true, true, false, false]) expect(await isHealthy()).toBe(expected);
  brokenId = 30;
  expect([await isHealthy("all"), await isHealthy()]).toEqual([false, false]);
  await node.close();
});

test("confidentiality: a node advises adding a new KEK, but not a removed one", async () => {
  const disk = new MemoryDisk();
  const keks = new Missing();
  const first = await start(disk, keks, ["test:a", "test:b"]);
  await first.node.keys.removeKek(fresh(), "test:a");
  await first.node.close();
  const { node, alarms } = await start(disk, keks, ["test:a", "test:b", "test:c"]);
  const reported = kekProblems(node.keys.keyring()).map(lineOf);
  for (const lines of [alarms, reported]) {
    expect(lines.join("\n")).toMatch(/test:a does not wrap .*: it was removed/);
    expect(lines.join("\n").match(/--add \S+/g)).toEqual(["--add test:c"]);
  }
  await node.close();
});

test("key file: after a reload, every node uses the key that has replaced a lost one", {
  tags: "real-time",
}, async () => {
  const path = join(directory, "replaced");
  const write = (byte: number) => writeFileSync(path, Buffer.alloc(32, byte), { mode: 0o600 });
  write(1);
  const keks = [`file:${path}`];
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a", { keks }), await cluster.open("b", { keks })];
  await inStep(nodes);
  const [leader, follower] = nodes.map(({ node }) => node.keys);
  const idsOf = (keys: typeof leader) => keys.keyring().keks.map(({ id }) => id);
  const reload = () => Promise.all([leader, follower].map((keys) => keys.configureKeks(keks)));
  const [lost] = idsOf(leader);
  await reload();
  expect(idsOf(follower)).toEqual([lost]);
  write(2);
  await expect(leader.replaceKek(fresh(), lost, keks[0])).rejects.toThrow("MEMBER_INCAPABLE");
  await reload();
  expect(idsOf(leader)).toEqual(idsOf(follower));
  const { kekId } = await leader.addKek(fresh(), keks[0]);
  // Only this process still has the lost KEK, which the backup may need.
  await reload();
  expect(idsOf(follower)).toEqual([lost, kekId]);
  await leader.removeKek(fresh(), lost);
  await reload();
  expect(idsOf(follower)).toEqual([kekId]);
  await leader.rotate(fresh(), "storage", 0);
});
