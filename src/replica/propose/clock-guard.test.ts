// Goal: no entry gets a timestamp from a clock that has just jumped by hours. Idle time, suspend
// and a night off never cause a refusal, and a correction ends it without an operator. While
// writes are accepted, a lock ends on time, even if the system clock is set back.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import type { Clock } from "../../base/ports.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { ClockGuard } from "./clock-guard.ts";
import { clockGapMsMax, clockStepMsMax } from "./clock-vote.ts";
import { NodeClock } from "./node-clock.ts";

const hourMs = 3_600_000;

class HandClock implements Clock {
  wall = 1_800_000_000_000;
  private boot = 5_000;

  nowMs(): number {
    return this.wall;
  }
  monotonicMs(): number {
    return this.boot;
  }
  sinceBootMs(): number {
    return this.boot;
  }
  /** Advances all clocks. */
  pass(ms: number): void {
    this.wall += ms;
    this.boot += ms;
  }
}

function guardOf(clock: HandClock, last = clock.wall) {
  const alarms: string[] = [];
  const state = { last };
  const own = new NodeClock(clock);
  const guard = new ClockGuard({
    clock: own,
    machineMs: () => state.last,
    log: null,
    alarm: (_, cause) => void alarms.push((cause as Error).message),
  });
  return { guard, alarms, state, own };
}

test("clock: a first start, hours of idling and suspend, and small steps are accepted", () => {
  const clock = new HandClock();
  const { guard, alarms, state } = guardOf(clock, 0);
  expect(guard.nowMs()).toBe(clock.wall);
  state.last = clock.wall;
  for (const ms of [1, 9_000, 11_000, 5 * hourMs, 40 * hourMs, 1]) {
    clock.pass(ms);
    expect(guard.nowMs()).toBe(clock.wall);
  }
  for (const step of [clockStepMsMax - 1, -clockStepMsMax + 1, 60_000, -60_000]) {
    const before = guard.nowMs();
    clock.wall += step;
    expect(guard.nowMs()).toBe(Math.max(clock.wall, before));
  }
  expect(alarms).toEqual([]);
});

test("clock: a step of hours is refused until it is reversed", () => {
  for (const [step, code] of [
    [2 * hourMs, "NODE_CLOCK_AHEAD"],
    [-2 * hourMs, "NODE_CLOCK_BEHIND"],
  ] as const) {
    const clock = new HandClock();
    const { guard, alarms } = guardOf(clock);
    guard.nowMs();
    clock.wall += step;
    for (let n = 0; n < 3; n++) {
      clock.pass(5);
      expect(() => guard.nowMs()).toThrow(expect.objectContaining({ code }));
      expect(guard.sound).toBe(false);
    }
    expect(alarms).toEqual([expect.stringMatching(`^.${code}. .* 2.0 hours `)]);
    clock.wall -= step;
    expect(guard.nowMs()).toBe(clock.wall);
    expect(guard.sound).toBe(true);
  }
});

/** Lets time pass in seconds. @returns how many it took until writes were accepted. */
function secondsRefused(clock: HandClock, guard: ClockGuard, secondsMax: number): number {
  let seconds = 0;
  for (; seconds < secondsMax && !guard.sound; seconds++) clock.pass(1000);
  return seconds;
}

test.for([
  [1.1, 60],
  [24, 60],
  [24.1, 600],
  [-1.1, 360],
])("clock: a lasting step of %d hours costs %d of 600 seconds", ([hours, seconds]) => {
  const clock = new HandClock();
  const { guard } = guardOf(clock);
  guard.nowMs();
  clock.wall += Math.round(hours * hourMs);
  expect(secondsRefused(clock, guard, 600)).toBe(seconds);
  clock.pass(1000);
  expect(guard.sound).toBe(seconds < 600);
});

test("clock: each step has to last its own minute", () => {
  const clock = new HandClock();
  const { guard } = guardOf(clock);
  guard.nowMs();
  for (const [hours, secondsMax, seconds] of [
    [9, 50, 50],
    [-9, 50, 0],
    [9, 50, 50],
    [9, 100, 60],
    [18, 100, 60],
  ]) {
    clock.wall += hours * hourMs;
    expect(secondsRefused(clock, guard, secondsMax)).toBe(seconds);
  }
});

test.for([
  [9, /^-TRYAGAIN .EXPIRY_UNDECIDED/],
  [72, /^-TRYAGAIN .EXPIRY_UNDECIDED/],
  [10_000, /ada/],
] as const)("clock: a step of %d hours deletes no session while it is in doubt", async (row) => {
  const [hours, reply] = row;
  const clock = new HandClock();
  const { node, run } = await openTestNode(new MemoryDisk(), {}, clock);
  await run("set", "session", "ada", "EX", "1800");
  await run("set", "week", "long", "EX", "604800");
  clock.wall += hours * hourMs;
  await pause(1000);
  expect(await run("get", "session")).toMatch(reply);
  expect(await run("get", "week")).toMatch("long");
  clock.wall -= hours * hourMs;
  await pause(1000);
  expect(await run("get", "session")).toMatch("ada");
  await node.close();
});

test("clock: while the time is paused, a key is not served beyond its TTL", async () => {
  const clock = new HandClock();
  const { node, run } = await openTestNode(new MemoryDisk(), {}, clock);
  await run("set", "lock", "me", "EX", "10");
  clock.wall -= 5 * hourMs;
  for (const reply of ["me", "me", "EXPIRY_UNDECIDED"]) {
    await pause(10);
    expect(await run("get", "lock")).toMatch(reply);
    clock.pass(6000);
  }
  // A clock that returns to the true time is no step, however long the time has been paused.
  clock.pass(3 * hourMs);
  clock.wall += 5 * hourMs;
  expect(await run("set", "lock", "you", "NX")).toBe("+OK\r\n");
  await node.close();
});

test("clock: a suspend of days is accepted, because the time since boot confirms it", () => {
  const clock = new HandClock();
  const { guard } = guardOf(clock);
  guard.nowMs();
  const awakeMs = clock.monotonicMs();
  clock.monotonicMs = () => awakeMs;
  clock.pass(72 * hourMs);
  expect(guard.nowMs()).toBe(clock.wall);
});

test("clock: after a small step back, time goes on until the system clock has caught up", () => {
  const clock = new HandClock();
  const { guard } = guardOf(clock);
  let before = guard.nowMs();
  const begin = clock.monotonicMs();
  clock.wall -= 600_000;
  while (guard.nowMs() > clock.wall) {
    clock.pass(1000);
    const now = guard.nowMs();
    expect(now - before).toBeGreaterThan(930);
    expect(now - before).toBeLessThan(1001);
    before = now;
  }
  expect((clock.monotonicMs() - begin) / 60_000).toBeCloseTo(160, 0);
});

test("clock: a TTL ends on time after a step back, for reads and for writes", async () => {
  const clock = new HandClock();
  const disk = new MemoryDisk();
  const first = await openTestNode(disk, {}, clock);
  const lock = () => first.run("set", "lock", "me", "NX", "PX", "1000");
  for (const step of [600_000, 1]) {
    expect(await lock()).toBe("+OK\r\n");
    clock.wall -= step;
    clock.pass(500);
    await new Promise((resolve) => setImmediate(resolve));
    expect(Number((await first.run("pttl", "lock")).slice(1))).toBeLessThan(550);
    clock.pass(600);
    await new Promise((resolve) => setImmediate(resolve));
    expect(await first.run("get", "lock")).toBe("$-1\r\n");
    expect(await lock()).toBe("+OK\r\n");
    clock.pass(1100);
  }
  await first.node.close();
  // The time of a start is before that of the last commit.
  clock.wall -= 600_000;
  const second = await openTestNode(disk, {}, clock);
  expect(await second.run("set", "k", "v", "PX", "1000")).toBe("+OK\r\n");
  clock.pass(1100);
  await new Promise((resolve) => setImmediate(resolve));
  expect(await second.run("get", "k")).toBe("$-1\r\n");
  await second.node.close();
});

test("clock: a start is refused long after or before the last commit, not after a month", () => {
  for (const [gap, code] of [
    [clockGapMsMax + 1, "NODE_CLOCK_AHEAD"],
    [-clockStepMsMax - 1, "NODE_CLOCK_BEHIND"],
  ] as const) {
    const clock = new HandClock();
    const { guard, state, own } = guardOf(clock, clock.wall - gap);
    expect(() => guard.nowMs()).toThrow(expect.objectContaining({ code }));
    own.confirm();
    expect(guard.nowMs()).toBe(Math.max(clock.wall, state.last));
    clock.pass(3 * hourMs);
    expect(guard.nowMs()).toBeGreaterThanOrEqual(clock.wall);
    // The confirmation does not cover a later step.
    clock.wall += 3 * hourMs;
    expect(guard.refusal?.code).toBe("NODE_CLOCK_AHEAD");
  }
  const clock = new HandClock();
  expect(guardOf(clock, clock.wall - clockGapMsMax).guard.nowMs()).toBe(clock.wall);
});

test("clock: the node serves only reads until CONFIG SET trusts the clock", async () => {
  const disk = new MemoryDisk();
  const clock = new HandClock();
  const first = await openTestNode(disk, {}, clock);
  expect(await first.run("set", "k", "v", "EX", "7200")).toBe("+OK\r\n");
  clock.wall -= 5 * hourMs;
  expect(await first.run("set", "k", "w")).toMatch(
    /^-ERR \[NODE_CLOCK_BEHIND\] .* 5.0 hours behind/,
  );
  expect(await first.run("get", "k")).toBe("$1\r\nv\r\n");
  clock.wall += 5 * hourMs;
  expect(await first.run("append", "k", "!")).toBe(":2\r\n");
  await first.run("set", "plain", "v");
  await first.node.close();
  clock.wall += 1000 * hourMs;
  const second = await openTestNode(disk, {}, clock);
  expect(await second.run("set", "n", "1")).toMatch(
    /^-ERR \[NODE_CLOCK_AHEAD\] .* 1000.0 hours ahead/,
  );
  expect(await second.run("get", "k")).toMatch(/^-TRYAGAIN \[EXPIRY_TIME_UNKNOWN\]/);
  expect(await second.run("get", "plain")).toBe("$1\r\nv\r\n");
  expect(second.alarms).toEqual([expect.stringMatching(/^clock: \[NODE_CLOCK_AHEAD\] /)]);
  expect(second.node.engine.settings.set("clock", "sometimes")).toMatch(/must be/);
  expect(second.node.engine.settings.set("clock", "trusted")).toBeNull();
  expect(await second.run("set", "n", "2")).toBe("+OK\r\n");
  expect(await second.run("get", "k")).toBe("$-1\r\n");
  await second.node.close();
  clock.wall -= 1000 * hourMs;
  const third = await openTestNode(disk, { clock: "trusted" }, clock);
  expect(await third.run("set", "n", "3")).toBe("+OK\r\n");
  await third.node.close();
});

test("clock: an idle node commits regularly, for the check of its next start", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const clock = new HandClock();
  const first = await openTestNode(disk, {}, clock);
  await first.run("set", "k", "v");
  for (let days = 0; days < 40; days++) {
    clock.pass(24 * hourMs);
    const { appliedIndex } = first.node.status();
    await until(() => first.node.status().appliedIndex > appliedIndex);
  }
  await first.node.close();
  const second = await openTestNode(disk, {}, clock);
  expect(await second.run("set", "k", "w")).toBe("+OK\r\n");
  await second.node.close();
});
