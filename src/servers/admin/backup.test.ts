// Goal: a verification raises an alarm if the node's backup cannot be restored, and only then.
// Method: real nodes whose disks and backups are in memory.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { keysOfBase } from "../../backup/read/history.ts";
import { type Overview, overviewOf } from "../../backup/read/overview.ts";
import { timelinesAt } from "../../backup/read/source.ts";
import { survey } from "../../backup/read/survey.ts";
import { Timelines } from "../../backup/read/timeline.ts";
import {
  backupOf,
  caughtUp,
  eventsOf,
  kekNamed,
  openWithBackup,
} from "../../backup/write/testing/rig.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause } from "../../platform/testing/wait.ts";
import { listBackup, verifyBackup } from "./backup.ts";
import { BrokenTimes } from "./broken-times.ts";

const { signal } = new AbortController();

async function open(kek: string) {
  const destination = new MemoryObjects();
  const rig = await openWithBackup(new MemoryDisk(), destination, { keks: [kek] });
  await rig.run("set", "key", "value");
  await caughtUp(rig);
  const brokenTimes = new BrokenTimes();
  const report = async (full = true) =>
    (await Array.fromAsync(verifyBackup(rig.node, brokenTimes, full, signal))).at(-1);
  const verify = async () => {
    const codes = (await report())?.findings?.map(({ code }) => code);
    return { codes, hasAlarm: eventsOf(rig).includes("backup-damaged") };
  };
  const list = async () => (await listBackup(rig.node, brokenTimes)).timelines[0];
  return { rig, objects: destination.objects, report, verify, list };
}

test("verify backup: a corrupted KEK id in the node's own timeline raises the alarm", async () => {
  const { objects, verify } = await open("test:a");
  expect(await verify()).toEqual({ codes: [], hasAlarm: false });
  const { id } = kekNamed("test:a");
  for (const [name, bytes] of objects)
    if (name.includes("/keys/")) bytes[bytes.indexOf(id) + id.length - 1] ^= 1;
  expect(await verify()).toEqual({ codes: ["KEK_WRONG"], hasAlarm: true });
});

test("verify backup: a timeline under another KEK is reported, but raises no alarm", async () => {
  const { objects, report, verify } = await open("test:a");
  expect((await report())?.warnings).toEqual([]);
  for (const [name, bytes] of (await open("test:b")).objects) objects.set(name, bytes);
  expect(await verify()).toEqual({ codes: [], hasAlarm: false });
  expect((await report())?.warnings).toEqual([expect.stringContaining("was not checked")]);
});

/** Reads the records that a restore of this time needs. */
async function read(overview: Overview, ms: number) {
  const { base } = await survey(overview, { by: "timeMs", value: ms });
  return keysOfBase(overview.reader, base);
}

/** Two bases, each followed by writes. */
async function withHistory() {
  const opened = await open("test:a");
  const { rig } = opened;
  for (let n = 0; n < 6; n++) {
    if (n === 3) await backupOf(rig).requestBase();
    await pause(20);
    await rig.run("set", "key", String(n));
    await caughtUp(rig);
  }
  return opened;
}

test("verify backup: a lost record breaks exactly the times whose restore needs it", async () => {
  const { rig, objects, report, list } = await withHistory();
  const { periods, baseMs } = await list();
  expect(baseMs).toHaveLength(2);
  const [{ fromMs, toMs }] = periods;
  const records = [...objects].filter(([name]) => name.includes("/log/"));
  let found = 0;
  for (const [name, bytes] of records) {
    objects.set(name, Buffer.alloc(bytes.length));
    await report(false);
    const { broken, problem } = await list();
    await using all = new Timelines(rig.node.openBackup(signal, () => {}).source);
    // The listing itself reports the corruption of the newest record and of the newest base.
    const overview =
      problem === "" && (await overviewOf(all.of((await timelinesAt(all.source))[0])));
    const edges = broken.flatMap((one) => [one.fromMs - 1n, one.fromMs, one.toMs, one.toMs + 1n]);
    for (const ms of [toMs, ...baseMs.map((one) => one + 1n), ...edges]) {
      // The very millisecond of a base needs fewer records, but counts with the times after it.
      if (!overview || ms < fromMs || ms > toMs || baseMs.includes(ms)) continue;
      const works = await read(overview, Number(ms)).then(Boolean, () => false);
      const isBroken = broken.some((one) => one.fromMs <= ms && ms <= (one.toMs || toMs));
      expect(isBroken, `${name} at ${ms - fromMs}`).toBe(!works);
      found += Number(isBroken);
    }
    objects.set(name, bytes);
  }
  expect(found).toBeGreaterThan(records.length);
});

test("verify backup: a quick verification keeps the findings of a full one", async () => {
  const { objects, report, list } = await withHistory();
  const [name, bytes] =
    [...objects].findLast(([one]) => one.includes("/data/")) ?? expect.unreachable();
  objects.set(name, Buffer.alloc(bytes.length));
  await report();
  await report(false);
  const { broken, baseMs } = await list();
  expect(broken).toEqual([{ fromMs: baseMs[1], toMs: 0n }]);
  objects.set(name, bytes);
  await report();
  expect((await list()).broken).toEqual([]);
});
