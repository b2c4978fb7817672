// Goal: a single node finds corruption that no client reads, reports it, and removes what it can.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import type { AuditEvent } from "../audit/event.ts";
import { eventsOf, movableClock, replicaOf } from "../backup/write/testing/rig.ts";
import { StrongroomError } from "../base/errors.ts";
import { corruptValue, rotStore } from "../node/testing/corruption.ts";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import type { ScrubStatus } from "./api/api.ts";

const weekMs = 7 * 86_400_000;
const scrubOf = ({ node }: TestNode) => node.status().scrub as ScrubStatus;

async function opened(disk = new MemoryDisk(), { clock, pass } = movableClock()) {
  const audited: AuditEvent[] = [];
  const audit = { note: (event: AuditEvent) => void audited.push(event) };
  const test = await openTestNode(disk, { scrubIntervalMs: weekMs }, { clock, audit });
  onTestFinished(() => test.node.close());
  return { ...test, disk, clock, pass, audited };
}

async function filled() {
  const test = await opened();
  await test.run("mset", "bad", "x".repeat(3000), "good", "v");
  await test.node.checkpoint();
  await test.node.engine.evictAll();
  return test;
}

test("scrub: a pass runs once a week, and changes nothing in an intact store", async () => {
  const test = await filled();
  const before = test.disk.list("/data/store");
  test.pass(weekMs - 10_000);
  await pause(1000);
  expect(scrubOf(test).completedMs).toBe(0);
  test.pass(10_000);
  await until(() => scrubOf(test).completedMs > 0);
  const { completedMs } = scrubOf(test);
  await pause(5000);
  expect(scrubOf(test)).toMatchObject({ completedMs, isRunning: false, corruptedSegments: 0 });
  expect([test.alarms, test.disk.list("/data/store")]).toEqual([[], before]);
});

test.for([
  [false, "STORE_DAMAGED"],
  [true, "STORE_FORGED"],
] as const)("scrub: it finds and audits a record (forged: %s)", async ([isForged, code]) => {
  const test = await filled();
  expect(corruptValue(test.disk, 3000, isForged)).toBe(1);
  test.pass(weekMs);
  await until(() => scrubOf(test).corruptedSegments === 1);
  await pause(20_000);
  expect(test.alarms).toEqual([expect.stringMatching(`^store-corrupted: .${code}.*segment`)]);
  expect(test.node.metrics().corruption).toHaveLength(1);
  const sha256 = expect.stringMatching(/^[0-9a-f]{64}$/);
  const detail = { file: expect.stringMatching(/^\d+.segment$/), sha256 };
  expect(test.audited).toMatchObject([{ what: "corruption", code, detail }]);
  expect(test.audited[0].detail?.offset).toBeGreaterThanOrEqual(4096);
});

test("scrub: a finding survives a restart, and ends once the key is overwritten", async () => {
  const first = await filled();
  corruptValue(first.disk, 3000);
  first.pass(weekMs);
  await until(() => scrubOf(first).corruptedSegments === 1);
  await pause(1000);
  await first.node.close();
  const test = await opened(first.disk, first);
  await pause(1000);
  expect(scrubOf(test).corruptedSegments).toBe(1);
  await test.run("set", "bad", "new");
  await test.node.checkpoint();
  await until(() => eventsOf(test).includes("store-repaired"));
  expect((await Array.fromAsync(test.node.verify(0))).at(-1)?.clean).toBe(true);
  expect(await test.run("mget", "bad", "good")).toBe("*2\r\n$3\r\nnew\r\n$1\r\nv\r\n");
});

test("scrub: a failed read that a second one does not confirm is no finding", async () => {
  const test = await filled();
  corruptValue(test.disk, 3000);
  expect(await test.run("get", "bad")).toContain("STORE_RECORD_DAMAGED");
  corruptValue(test.disk, 3000);
  await pause(3000);
  expect(eventsOf(test)).toEqual(["record-damaged"]);
});

test("scrub: a corrupted manifest is written again, so the node still starts", async () => {
  const test = await filled();
  test.disk.rot("/data/store/MANIFEST", 40);
  test.pass(weekMs);
  await until(() => eventsOf(test).includes("store-repaired"));
  const next = await opened(test.disk.fork({ kind: "kept" }), test);
  expect(await next.run("get", "good")).toBe("$1\r\nv\r\n");
});

test("scrub: it keeps to 4 MiB per second, and continues after a restart", async () => {
  const first = await opened();
  for (let n = 0; n < 12; n++) {
    await first.run("set", `k${n}`, "v".repeat(500_000));
    await first.run("set", `l${n}`, "v".repeat(500_000));
    await first.node.checkpoint();
  }
  first.pass(weekMs);
  await pause(1500);
  const { share } = scrubOf(first);
  expect(share).toBeGreaterThan(0.3);
  expect(share).toBeLessThan(0.6);
  await first.node.close();
  const test = await opened(first.disk, first);
  await pause(300);
  expect(scrubOf(test).share).toBeGreaterThan(share - 0.1);
  await until(() => scrubOf(test).completedMs > 0);
});

test("scrub: a corrupted keyring file is written again from memory", async () => {
  const test = await filled();
  test.pass(weekMs - 10_000);
  await pause(2000);
  const path = "/data/encryption/keys.json";
  const before = test.disk.readFile(path).toString();
  test.disk.rot(path, 300);
  await until(() => eventsOf(test).includes("sidecar-rebuilt"));
  expect(test.disk.readFile(path).toString()).toBe(before);
});

test("scrub: a clock that is a year ahead at the start does not delay the first pass", async () => {
  const first = await filled();
  await first.node.close();
  let aheadMs = 52 * weekMs;
  const clock = { ...first.clock, nowMs: () => first.clock.nowMs() + aheadMs };
  const test = await opened(first.disk, { clock, pass: first.pass });
  aheadMs = 0;
  test.pass(60_000);
  await until(() => scrubOf(test).completedMs > 0);
});

test.for(["written", "read"])("scrub: cached records are written again (%s)", async (how) => {
  const test = await opened();
  const fields = Array.from({ length: 600 }, (_, n) => `${n}`.padEnd(100));
  await test.run("set", "bad", "x".repeat(3000), "pxat", "9000000000000");
  await test.run("hset", "paged", ...fields);
  await test.node.checkpoint();
  if (how === "read") await test.node.engine.evictAll();
  const contents = async ({ run }: TestNode) => [
    await run("get", "bad"),
    await run("pexpiretime", "bad"),
    await run("hgetall", "paged"),
    await run("dbsize"),
  ];
  const before = await contents(test);
  rotStore(test.disk, 1000);
  test.pass(weekMs);
  await until(() => eventsOf(test).includes("store-repaired"));
  expect(await contents(test)).toEqual(before);
  const next = await opened(test.disk.fork({ kind: "dropped" }), test);
  expect(await contents(next)).toEqual(before);
  expect((await Array.fromAsync(next.node.verify(0))).at(-1)?.clean).toBe(true);
});

test("scrub: a cached record in an unreadable sector is written again", async () => {
  const test = await opened();
  await test.run("set", "bad", "v");
  await test.node.checkpoint();
  const old = [...replicaOf(test).store.segments.values()].map(({ path }) => path);
  test.disk.fail("read", "EIO", 1e9, (path, position) => old.includes(path) && position >= 4096);
  test.pass(weekMs);
  await until(() => scrubOf(test).completedMs > 0);
  await pause(3000);
  await test.node.engine.evictAll();
  expect(await test.run("get", "bad")).toBe("$1\r\nv\r\n");
});

test.for(["FORMAT_VERSION", "CRYPTO_ENVELOPE_VERSION", "CRYPTO_KEY_UNKNOWN"] as const)(
  "scrub: %s is reported, but not as corruption",
  async (code) => {
    const test = await filled();
    vi.spyOn(replicaOf(test).store, "requireIntact").mockImplementation(() => {
      throw new StrongroomError(code);
    });
    test.pass(weekMs);
    await pause(10_000);
    expect(new Set(eventsOf(test))).toEqual(new Set(["scrub-failed"]));
  },
);

test("scrub: a segment that a compaction has misread once leaves the quarantine", async () => {
  const test = await filled();
  const { store } = replicaOf(test);
  await test.run("del", "good");
  await test.node.checkpoint();
  await store.rotate();
  corruptValue(test.disk, 3000);
  await store.compactor.compact();
  corruptValue(test.disk, 3000);
  expect(test.node.metrics().corruption).toHaveLength(1);
  await until(() => test.node.metrics().corruption.length === 0);
});
