// Goal: an entry that fails on a single node is dropped at a restart, but only if no client has a
// reply from it. A user who repeats it is blocked.
// Method: APPEND fails after its change. A copy of the disk at that moment stands for a kill.
// @module-tag virtual-time
// @module-tag slow

import { describe, expect, test } from "vitest";
import type { AuditEvent } from "../audit/event.ts";
import type { LogIndex } from "../base/brand.ts";
import type { Watchdog, WatchdogMark } from "../base/ports.ts";
import { entryHeaderBytes } from "../formats/codec/log-entry.ts";
import { diskEndingWith } from "../key-management/testing/halting.ts";
import { systemClock } from "../platform/process/clock.ts";
import { throwBug } from "../platform/testing/bug.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { call, callTransaction } from "../replica/api/call.ts";
import type { Reply } from "../resp/reply.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { commandNamed } from "../state/commands/table.ts";
import { liftBlocks } from "../stored-settings/blocked-commands.ts";
import type { NodeDeps } from "./open.ts";
import { replicaOf } from "./restore/testing/rig.ts";
import { stateFolderOf } from "./state-directory.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";
import { boot, poisonAppend, poisonKey } from "./testing/poison.ts";

const calm = { flushIntervalMs: 1e9, flushBytes: 1 << 20, clock: "trusted" } as const;
const progressPath = `${stateFolderOf("/state", "/data")}/progress`;
const secret = "a value of a client";
const open = (disk: MemoryDisk, deps: NodeDeps = {}) => openTestNode(disk, calm, deps);
const close = ({ node }: TestNode): Promise<void> => node.close().catch(() => {});

function runAs(userName: string, { node }: TestNode, name: string, ...words: string[]) {
  const spec = commandNamed(name) as CommandSpec;
  const args = Args.of(...words);
  return call(node.engine, spec, 0, args, { userName });
}

/** Runs `work`, and returns the disk as it is if the process is killed inside the poison. */
async function killedInside(disk: MemoryDisk, work: () => Promise<unknown>): Promise<MemoryDisk> {
  let killed: MemoryDisk | null = null;
  using _ = poisonAppend(() => {
    killed ??= disk.fork({ kind: "kept" });
    throwBug(secret);
  });
  await work().catch(() => {});
  expect(killed).not.toBeNull();
  return killed as unknown as MemoryDisk;
}

const killedInReplay = (disk: MemoryDisk): Promise<MemoryDisk> =>
  killedInside(disk, async () => close(await open(disk)));

async function killedWhileServing(disk: MemoryDisk): Promise<MemoryDisk> {
  const node = await open(disk);
  await node.run("set", "kept", "1");
  const killed = await killedInside(disk, () => runAs("default", node, "append", poisonKey, "x"));
  await close(node);
  return killed;
}

/** Starts a node. @returns the keys that exist, and the indexes of the verdicts. */
async function outcome(disk: MemoryDisk, deps: NodeDeps = {}) {
  const node = await open(disk, deps);
  const keys = (await node.run("keys", "*")).match(/^[a-z]+/gm)?.sort();
  const drops = node.node.keys.history().filter(({ kind }) => kind === "drop");
  await node.node.close();
  return { keys, drops: drops.map(({ detail }) => detail), alarms: node.alarms };
}

describe.each([true, false])("with a mapped progress file: %s", (maps) => {
  const newDisk = (): MemoryDisk => boot(new MemoryDisk({ maps }));

  test("an exception answers no client of the entry, and the next start drops it", async () => {
    const disk = newDisk();
    const node = await open(disk);
    await node.node.engine.users.set("app", ["on"]);
    await node.run("set", "kept", "1");
    const index = node.node.status().appliedIndex + 1;
    using _ = poisonAppend(() => throwBug(secret));
    const replies = await Promise.allSettled([
      node.run("set", "before", "1"),
      node.exec(["set", "inside", "1"]),
      runAs("app", node, "append", poisonKey, secret),
      node.run("set", "after", "1"),
    ]);
    expect(replies.map(({ status }) => status)).toEqual(Array(4).fill("rejected"));
    // The trigger has synced the file, so even a power failure keeps the record.
    const rebooted = boot(disk.fork({ kind: "dropped" }), "second");
    await close(node);
    const events: AuditEvent[] = [];
    const found = await outcome(rebooted, { audit: { note: (event) => events.push(event) } });
    expect(found).toMatchObject({ keys: ["kept"], drops: [`entry ${index}`] });
    expect(found.alarms).toContain(
      `entry-dropped: entry ${index}, command append of user app: it raised an unexpected error`,
    );
    const detail = { command: "append", entry: index, cause: "exception" };
    expect(events).toContainEqual({ event: "node", what: "drop-entry", user: "app", detail });
    expect(rebooted.readFile(progressPath).includes("app")).toBe(false);
  });

  test("one death in an entry drops nothing; the second one drops it", async () => {
    const once = await killedWhileServing(newDisk());
    const innocent = await outcome(once.fork({ kind: "kept" }));
    expect(innocent).toEqual({ keys: ["kept", poisonKey], drops: [], alarms: [] });
    const found = await outcome(await killedInReplay(once));
    expect(found.keys).toEqual(["kept"]);
    expect(found.alarms.join()).toMatch(
      /entry-dropped: .*append of user default: the process died/,
    );
  });

  test("an acknowledged entry survives any number of deaths in its replay", async () => {
    let disk = newDisk();
    const node = await open(disk);
    await node.run("append", poisonKey, "x");
    disk = disk.fork({ kind: "kept" });
    await close(node);
    for (let n = 0; n < 3; n++) disk = await killedInReplay(disk);
    expect(await outcome(disk)).toMatchObject({ keys: [poisonKey], drops: [] });
  });

  test("a file from before a reboot drops nothing, because it may be outdated", async () => {
    let disk = newDisk();
    const node = await open(disk);
    let stale = Buffer.alloc(0);
    {
      using _ = poisonAppend(() => {
        stale = Buffer.from(disk.readFile(progressPath));
      });
      await node.run("append", poisonKey, "x");
    }
    disk = boot(disk.fork({ kind: "dropped" }), "second");
    await close(node);
    disk.replaceFile(progressPath, stale);
    for (let n = 0; n < 3; n++) disk = await killedInReplay(disk);
    expect(await outcome(disk)).toMatchObject({ keys: [poisonKey], drops: [] });
  });
});

test("a progress file that misses a change is deleted before the reply", async () => {
  const disk = boot(new MemoryDisk({ maps: false }));
  const node = await open(disk);
  using _ = poisonAppend(() => disk.fail("write", "EIO", 1, (path) => path === progressPath));
  expect(await node.run("append", poisonKey, "x")).toBe(":1\r\n");
  expect(disk.status(progressPath)).toBeNull();
  expect(node.alarms.join()).toMatch(/^progress-unrecorded/);
  await node.node.close();
});

test("a corrupted progress file drops nothing, and does not refuse the start", async () => {
  const twice = await killedInReplay(await killedWhileServing(boot(new MemoryDisk())));
  twice.rot(progressPath, 100);
  expect(await outcome(twice)).toMatchObject({ keys: ["kept", poisonKey], drops: [] });
});

test("two poison entries in flight cost one drop, which later starts follow", async () => {
  const disk = boot(new MemoryDisk());
  const node = await openTestNode(disk, { ...calm, logFileBytes: 4 << 20 });
  const index = node.node.status().appliedIndex + 1;
  using _ = poisonAppend(() => throwBug(secret));
  // Each of these values fills a batch.
  const large = "x".repeat(1_000_000);
  await Promise.allSettled(["1", "2", "3"].map((n) => node.run("append", poisonKey + n, large)));
  await until(() => node.node.status().log.last === index + 1);
  await close(node);
  const next = await open(disk);
  await next.run("set", "later", "1");
  const unflushed = disk.fork({ kind: "dropped" });
  await next.node.close();
  unflushed.unlink(progressPath);
  const drops = [`entries ${index} and ${index + 1}`];
  expect(await outcome(unflushed)).toEqual({ keys: ["later"], drops, alarms: [] });
});

test("a write that only counts its work fails at two budgets, also inside a script", async () => {
  using _ = poisonAppend(({ db }) => {
    for (;;) db.budget.charge(1_000_000);
  });
  const script = `return pcall(redis.call, "append", "${poisonKey}", "x")`;
  const requests: [string, ...string[]][] = [
    ["append", poisonKey, "x"],
    ["eval", script, "0"],
  ];
  for (const request of requests) {
    const disk = boot(new MemoryDisk());
    const node = await open(disk);
    await node.run("set", "kept", "1");
    await expect(node.run(...request)).rejects.toThrow("[REQUEST_OVERRAN]");
    await close(node);
    const found = await outcome(disk);
    expect(found.keys).toEqual(["kept"]);
    expect(found.alarms.join()).toContain(`command ${request[0]} of the node: it went far beyond`);
  }
});

class TestWatchdog implements Watchdog {
  readonly limits: number[] = [];
  mark: WatchdogMark | null = null;
  kill: () => void = () => {};
  progress = 0;
  limitTurns(): void {}
  noteProgress(): void {
    this.progress++;
  }
  endEntry(): void {}
  beginEntry(_index: number, cpuMsMax: number, mark: WatchdogMark): void {
    this.limits.push(cpuMsMax);
    this.mark = mark;
  }
}

test("the watchdog's mark drops the entry; an acknowledged entry has no limit", async () => {
  const disk = boot(new MemoryDisk());
  const watchdog = new TestWatchdog();
  const node = await open(disk, { watchdog });
  await node.run("set", "kept", "1");
  const killed = await killedInside(disk, () => node.run("append", poisonKey, "x"));
  await close(node);
  expect(watchdog.limits).toEqual([60_000, 60_000]);
  const { position, value } = watchdog.mark as WatchdogMark;
  killed.open(progressPath, { mode: "write" }).write(Uint8Array.of(value), position);
  const next = new TestWatchdog();
  expect((await outcome(boot(killed, "second"), { watchdog: next })).keys).toEqual(["kept"]);
  expect(next.limits[0]).toBe(Number.POSITIVE_INFINITY);
});

test("the watchdog times the server commands of a transaction one by one", async () => {
  const watchdog = new TestWatchdog();
  const node = await open(boot(new MemoryDisk()), { watchdog });
  const seen: number[] = [];
  const local = (reply: Reply): void => reply.integer(seen.push(watchdog.progress));
  const slow = { spec: null, db: 0, args: Args.of(), local };
  const write = { spec: commandNamed("incr") ?? null, db: 0, args: Args.of("n"), local: null };
  await callTransaction(node.node.engine, [write, slow, slow, slow]);
  expect(seen).toEqual([0, 1, 2]);
  await close(node);
});

test("with everysec, the process ends only when the acknowledged writes are durable", async () => {
  const disk = boot(new MemoryDisk());
  const watchdog = new TestWatchdog();
  const { promise: killed, resolve } = Promise.withResolvers<MemoryDisk>();
  watchdog.kill = () => resolve(disk.fork({ kind: "dropped" }));
  const node = await openTestNode(disk, { ...calm, appendfsync: "everysec" }, { watchdog });
  using _ = poisonAppend(() => throwBug(secret));
  await node.run("set", "kept", "1");
  await expect(node.run("append", poisonKey, "x")).rejects.toThrow("[NODE_APPLY_DEFECT]");
  expect((await outcome(await killed)).keys).toEqual(["kept"]);
  await close(node);
});

test("a verdict without a valid MAC drops nothing, and refuses the start", async () => {
  const registered = new MemoryDisk();
  await (await open(registered)).node.close();
  const donor = await open(registered);
  const { log } = replicaOf(donor);
  const at = (log.last - 1) as LogIndex;
  let registration = Buffer.alloc(0);
  for await (const { entry } of log.follow(at, at)) registration = Buffer.from(entry);
  await donor.node.close();
  let index = 0;
  const fill = async (node: TestNode): Promise<void> => {
    await node.run("set", "kept", "1");
    index = node.node.status().appliedIndex;
  };
  const { disk } = await diskEndingWith(fill, ({ previous }) => {
    registration.set(previous, entryHeaderBytes - previous.length);
    registration.writeBigUInt64BE(BigInt(index), registration.length - 44);
    return registration;
  });
  await expect(open(disk)).rejects.toThrow("[LOG_ENTRY_FORGED]");
});

test("a second drop within an hour blocks the command for its user, ever longer", async () => {
  const disk = boot(new MemoryDisk());
  let aheadMs = 0;
  const clock = {
    ...systemClock,
    nowMs: () => Date.now() + aheadMs,
    sinceBootMs: () => systemClock.sinceBootMs() + aheadMs,
  };
  using _ = poisonAppend(() => throwBug(secret));
  let node = await open(disk, { clock });
  await node.node.engine.users.set("app", ["on"]);
  const crash = async (): Promise<string> => {
    await expect(runAs("app", node, "append", poisonKey, "x")).rejects.toThrow("NODE_APPLY_DEFECT");
    await close(node);
    node = await open(disk, { clock });
    return node.alarms.find((alarm) => alarm.startsWith("command-blocked")) ?? "";
  };
  const harmless = async (user: string) => String(await runAs(user, node, "append", "k", ""));
  expect(await crash()).toBe("");
  aheadMs += 3_700_000;
  expect(await crash()).toBe("");
  expect(await crash()).toBe("command-blocked: command append of user app, for 600 s");
  expect(await harmless("app")).toContain("[COMMAND_BLOCKED]");
  const queued = {
    spec: commandNamed("append") ?? null,
    db: 0,
    args: Args.of("k", ""),
    local: null,
  };
  const { engine } = node.node;
  const transaction = callTransaction(engine, [queued], [], { userName: "app" });
  expect(String(await transaction)).toMatch(/EXECABORT .*\[COMMAND_BLOCKED\]/);
  expect(await harmless("default")).toBe("0");
  expect(await runAs("app", node, "incr", "n")).toBe(1);
  aheadMs += 601_000;
  expect(await harmless("app")).toBe("0");
  expect(await crash()).toMatch(/for 1200 s$/);
  expect(await liftBlocks(node.node.engine.users.rows, "app", 0)).toBe(1);
  expect(await harmless("app")).toBe("0");
  await node.node.close();
});
