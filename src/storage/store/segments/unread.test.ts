// Goal: a segment that cannot be compacted because of read errors is quarantined. Nothing else
// stops, and no data is lost.
// Method: reads and opens of one segment fail as with a bad sector, or with too few descriptors or
// too little memory.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import type { Store } from "../store.ts";
import { commitAt, putText, readText } from "../suite.ts";
import { TestKeys } from "../testing/keys.ts";
import { openTestStore, storeDirectory } from "../testing/world.ts";

const bad = `${storeDirectory}/0000000001.segment`;
let index = 0;

async function flush(store: Store, name: string, text: string): Promise<void> {
  const run = store.newRun();
  putText(run, name, text);
  await store.flush(run, commitAt(++index));
}

function open(disk: MemoryDisk, keys: TestKeys, alarms: string[], automatic = false) {
  const alarm = (event: string, cause: Error | string) =>
    void alarms.push(`${event}: ${(cause as Error).message}`);
  const pace = { bytesPerSecond: Number.POSITIVE_INFINITY, idleBytes: 0 };
  const compactor = { automatic, alarm, ...pace };
  return openTestStore(disk, keys, { segmentBytes: 64 * 1024, compactor });
}

/** Creates a store with a half dead segment 1. */
async function begun(disk: MemoryDisk, keys: TestKeys, alarms: string[], automatic = false) {
  const store = open(disk, keys, alarms, automatic);
  await flush(store, "old", "old value");
  await flush(store, "dead", "dead value");
  await store.rotate();
  return store;
}

/** Simulates a bad sector: record data cannot be read, but the header and other files can. */
function breakReads(disk: MemoryDisk, code: string, times: number): void {
  disk.fail("read", code, times, (path, position) => path === bad && position >= 4096);
}

/** Checks that the unreadable segment stays and the store continues. */
async function goesOn(store: ReturnType<typeof open>, code: string): Promise<void> {
  await store.compactor.compact();
  expect(store.stats().damage.join()).toMatch(`[STORE_READ_FAILED] ${bad}: ${code}`);
  expect(store.stats().compactions).toBe(0);
  await flush(store, "new", "new value");
  expect(readText(store, "new")).toBe("new value");
  expect(store.durable.appliedIndex).toBe(index);
  expect(store.closedSegments().map(({ path }) => path)).toContain(bad);
}

test.each([
  { operation: "read", code: "EIO", keyId: 1, hint: true },
  { operation: "read", code: "EIO", keyId: 1, hint: false },
  { operation: "read", code: "EIO", keyId: 0, hint: true },
  { operation: "open", code: "EMFILE", keyId: 1, hint: true },
  { operation: "open", code: "ENOMEM", keyId: 0, hint: true },
] as const)("compaction: %s of a source is reported, and writing goes on", async (fault) => {
  const { operation, code, keyId, hint } = fault;
  const disk = new MemoryDisk();
  const keys = new TestKeys(keyId);
  const alarms: string[] = [];
  let store = await begun(disk, keys, alarms);
  await flush(store, "dead", "again");
  if (!hint) disk.unlink(bad.replace("segment", "hint"));
  const times = Number.POSITIVE_INFINITY;
  if (operation === "read") breakReads(disk, code, times);
  else disk.fail(operation, code, times, (path) => path === bad);
  await goesOn(store, code);
  expect(alarms).toHaveLength(1);
  expect(alarms[0]).toMatch(`segment-set-aside: [STORE_READ_FAILED] ${bad}: ${code}`);
  // After a restart the same error occurs, and the store continues again.
  disk.clearFaults();
  await store.close();
  store = open(disk, keys, alarms);
  breakReads(disk, "EIO", times);
  await goesOn(store, "EIO");
  disk.clearFaults();
  // A requested compaction retries the segment.
  await store.compactor.compact();
  expect(store.stats().damage).toEqual([]);
  expect(disk.status(bad)).toBeNull();
  const texts = ["old", "dead", "new"].map((name) => readText(store, name));
  expect(texts).toEqual(["old value", "again", "new value"]);
  await store.close();
});

test("compaction: a failed read is retried at growing intervals", async () => {
  const disk = new MemoryDisk();
  const alarms: string[] = [];
  const store = await begun(disk, new TestKeys(), alarms, true);
  breakReads(disk, "EIO", 2);
  const triedAt: number[] = [];
  for (let n = 0; n < 1000 && disk.status(bad) !== null; n++) {
    await flush(store, "dead", `${n}`);
    await new Promise(setImmediate);
    await new Promise(setImmediate);
    if (alarms.length > triedAt.length) triedAt.push(n);
  }
  expect(disk.status(bad)).toBeNull();
  expect(alarms).toHaveLength(2);
  expect(triedAt[1]! - triedAt[0]!).toBeGreaterThan(200);
  expect(readText(store, "old")).toBe("old value");
  expect(store.stats().damage).toEqual([]);
  await store.close();
});

test("compaction: an unreadable hint is replaced by reading the segment", async () => {
  const disk = new MemoryDisk();
  const alarms: string[] = [];
  const store = await begun(disk, new TestKeys(), alarms);
  await flush(store, "dead", "again");
  disk.fail("read", "EIO", 1, (path) => path.endsWith("0000000001.hint"));
  await store.compactor.compact();
  expect([alarms, store.stats().damage, disk.status(bad)]).toEqual([[], [], null]);
  expect(readText(store, "old")).toBe("old value");
  await store.close();
});

test("keys: a segment file that cannot be opened leaves no key in memory", async () => {
  const disk = new MemoryDisk();
  const primitives = loadPrimitives("node");
  let live = 0;
  const { aead } = primitives;
  vi.spyOn(primitives, "aead").mockImplementation((...key) => {
    live++;
    const made = aead.apply(primitives, key);
    const { dispose } = made;
    made.dispose = () => {
      live--;
      dispose.call(made);
    };
    return made;
  });
  const store = openTestStore(disk, new TestKeys(), { primitives });
  await flush(store, "old", "old value");
  await store.rotate();
  const isSegment = (path: string) => path.endsWith(".segment");
  const before = live;
  disk.fail("open", "EMFILE", 1, isSegment);
  expect(() => readText(store, "old")).toThrow(/STORE_READ_FAILED/);
  expect(live).toBe(before);
  disk.fail("create", "ENOSPC", 1, isSegment);
  await expect(flush(store, "new", "new value")).rejects.toMatchObject({ code: "STORE_DISK_FULL" });
  expect(live).toBe(before);
  await store.close();
});

test("start: an unreadable hint is replaced by reading the segment", async () => {
  const disk = new MemoryDisk();
  const keys = new TestKeys();
  const store = await begun(disk, keys, []);
  await store.close();
  disk.fail("read", "EIO", 1, (path) => path.endsWith("0000000001.hint"));
  const again = open(disk, keys, []);
  expect(readText(again, "old")).toBe("old value");
  await again.close();
});

test("rewrite: an unreadable segment is counted, and rewritten by the next request", async () => {
  const disk = new MemoryDisk();
  const keys = new TestKeys();
  const store = await begun(disk, keys, []);
  keys.keyId = 2;
  breakReads(disk, "EIO", 1);
  expect(await store.compactor.rewrite(1)).toMatchObject({ segmentsLeft: 1, corrupted: 1 });
  expect(await store.compactor.rewrite(1)).toMatchObject({ segmentsLeft: 0, corrupted: 0 });
  expect(readText(store, "old")).toBe("old value");
  await store.close();
});
