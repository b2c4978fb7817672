// Goal: with `appendfsync everysec` a crash loses only an end of the writes, and nothing that
// outlasts the process is ahead of the log. Method: a memory disk whose log writes a test can hold.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { movableClock, openWithBackup, replicaOf } from "../backup/write/testing/rig.ts";
import { type CrashVariant, MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryFile } from "../platform/testing/memory-file.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { sized } from "../platform/testing/sized.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { ageMsMax, unwrittenBytesMax } from "../storage/log/write-behind.ts";
import { openTestNode, timedFlushes } from "./testing/harness.ts";

const everysec = { appendfsync: "everysec" } as const;
const isLog = (path: string): boolean => /\/log\/(?!manifest)/.test(path);

/** Holds the writes of log files until the returned function is called. */
function holdLog(): () => void {
  const held: (() => void)[] = [];
  const { writeAsync } = MemoryFile.prototype;
  const spy = vi.spyOn(MemoryFile.prototype, "writeAsync");
  spy.mockImplementation(function (this: MemoryFile, ...args) {
    if (isLog(this.path)) held.push(() => writeAsync.apply(this, args));
    else writeAsync.apply(this, args);
  });
  const release = (): void => {
    spy.mockRestore();
    for (const write of held.splice(0)) write();
  };
  onTestFinished(release);
  return release;
}

async function opened(disk: MemoryDisk, options = {}) {
  const { clock, pass } = movableClock();
  const started = await openTestNode(disk, { ...timedFlushes, ...everysec, ...options }, clock);
  onTestFinished(() => started.node.close().catch(() => {}));
  return { ...started, pass };
}

async function afterCrash(disk: MemoryDisk, ...keys: string[]): Promise<string[]> {
  const { node, run } = await openTestNode(disk.fork({ kind: "dropped" }));
  const reply = await run("mget", ...keys);
  await node.close();
  return reply.match(/^(\w+|\$-1)(?=\r)/gm) ?? [];
}

/** True if the work has not ended after a while. A longer while cannot change the result. */
const stillWaits = (work: Promise<unknown>): Promise<boolean> =>
  Promise.race([work.then(() => false), pause(40).then(() => true)]);

test("everysec: a reply precedes the disk, but a flush, a user and a key do not", async () => {
  const disk = new MemoryDisk();
  const { node, run } = await opened(disk);
  await run("set", "old", "1");
  await until(() => node.engine.log.isDurable === true);
  const release = holdLog();
  expect(await run("set", "new", "2")).toBe("+OK\r\n");
  const saved = node.checkpoint();
  expect(await stillWaits(saved)).toBe(true);
  const others = [node.engine.users.set("ann", ["on"]), node.rotate("log")];
  expect(await stillWaits(Promise.race(others))).toBe(true);
  const crashed = disk.fork({ kind: "kept" });
  release();
  await Promise.all([saved, ...others]);
  expect(await afterCrash(crashed, "old", "new")).toEqual(["1", "$-1"]);
  expect(await afterCrash(disk, "old", "new")).toEqual(["1", "2"]);
});

test("everysec: writes wait once the unwritten ones are too old or too large", async () => {
  const { node, run, pass } = await opened(new MemoryDisk(), { cacheBytes: 256 << 20 });
  let release = holdLog();
  await run("set", "k", "1");
  pass(ageMsMax + 5);
  const late = run("set", "k", "2");
  expect(await stillWaits(late)).toBe(true);
  release();
  await late;
  await node.engine.log.untilDurable?.();
  release = holdLog();
  const value = Buffer.alloc(900 << 10);
  const fitting = Math.floor(unwrittenBytesMax / value.length);
  for (let n = 0; n < fitting; n++) await run("set", "k", value);
  const last = run("set", "k", value);
  expect(await stillWaits(last)).toBe(true);
  release();
  expect(await last).toBe("+OK\r\n");
});

test("everysec: a full disk refuses new writes, and keeps the acknowledged ones", async () => {
  const disk = new MemoryDisk();
  const { node, run, alarms } = await opened(disk);
  disk.fail("write", "ENOSPC", 1e6, isLog);
  expect(await run("set", "a", "1")).toBe("+OK\r\n");
  await expect(node.checkpoint()).rejects.toMatchObject({ code: "STORE_DISK_FULL" });
  expect(alarms.join()).toContain("disk-full");
  const refused = await Promise.all([run("set", "b", "1"), run("del", "a")]);
  for (const reply of refused) expect(reply).toMatch(/^-ERR \[\w+_DISK_FULL\]/);
  expect(await run("get", "a")).toBe("$1\r\n1\r\n");
  disk.clearFaults();
  await until(async () => (await run("set", "c", "3")) === "+OK\r\n");
  await node.close();
  expect(await afterCrash(disk, "a", "b", "c")).toEqual(["1", "$-1", "3"]);
});

test("everysec: a failing disk halts the node, and its close reports the loss", async () => {
  const disk = new MemoryDisk();
  const { node, run } = await opened(disk);
  disk.fail("write", "EIO", 1e6, isLog);
  await run("set", "a", "1");
  await until(() => node.status().state === "halted");
  expect(await run("get", "a")).toContain("NODE_HALTED");
  await expect(node.close()).rejects.toMatchObject({ code: "LOG_WRITE_FAILED" });
  expect(await afterCrash(disk, "a")).toEqual(["$-1"]);
});

test("everysec: the backup gets no entry that the log can still lose", async () => {
  const disk = new MemoryDisk();
  const destination = new MemoryObjects();
  const { clock, pass } = movableClock();
  const options = { ...everysec, flushIntervalMs: 3_600_000 };
  const { node, run } = await openWithBackup(disk, destination, options, { clock });
  await until(() => node.status().backup?.state === "current");
  await node.checkpoint();
  const release = holdLog();
  const waits = vi.spyOn(node.engine.log, "untilDurable");
  await run("set", "a", "1");
  const created = vi.spyOn(destination, "create");
  pass(1000);
  const drained = until(() => created.mock.calls.length > 0);
  await until(() => waits.mock.calls.length > 0);
  expect(await stillWaits(drained)).toBe(true);
  expect(created).not.toHaveBeenCalled();
  release();
  await drained;
});

test("everysec: each crash leaves a beginning of the writes, and a new session", async () => {
  const disk = new MemoryDisk();
  const crashes: { disk: MemoryDisk; durable: number; sent: number }[] = [];
  const first = await opened(disk, { flushBytes: 1024 });
  const variants = (seed: number): CrashVariant[] => [{ kind: "dropped" }, { kind: "torn", seed }];
  let durable = 0;
  let sent = 0;
  const { step } = disk;
  // The disk is copied before some of its operations.
  vi.spyOn(disk, "step").mockImplementation((...args) => {
    if (disk.operations % sized(5, 1) === 0)
      crashes.push({ disk: disk.fork(variants(sent)[crashes.length % 2]), durable, sent });
    return step.apply(disk, args);
  });
  while (crashes.length < sized(10, 200)) {
    sent++;
    await first.exec(["incr", "count"], ["append", "text", "x".repeat(40)]);
    if (sent % 20 > 0) continue;
    await first.node.engine.log.untilDurable?.();
    durable = sent;
  }
  vi.mocked(disk.step).mockRestore();
  for (const crash of crashes) {
    const next = await openTestNode(crash.disk, everysec);
    const count = Number((await next.run("incrby", "count", "0")).slice(1));
    expect(await next.run("strlen", "text")).toBe(`:${count * 40}\r\n`);
    expect([count >= crash.durable, count <= crash.sent]).toEqual([true, true]);
    // Each session has its own subkey, so the nonces of lost entries are not used again.
    expect(replicaOf(next).session.session).not.toBe(replicaOf(first).session.session);
    await next.node.close();
  }
});
