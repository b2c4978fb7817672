// Goal: no entry gets a timestamp that is hours away from the last commit, unless the operator
// trusts the clock. Idle time, suspend and a night off never cause a refusal. Time never stands
// still: a lock ends on time, even if the system clock is set back.
// @module-tag virtual-time
import { expect, test } from "vitest";
import type { Clock } from "../../base/ports.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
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
  for (const step of [600_000, 1, 5 * hourMs]) {
    expect(await lock()).toBe("+OK\r\n");
    clock.wall -= step;
    clock.pass(500);
    await new Promise((resolve) => setImmediate(resolve));
    expect(Number((await first.run("pttl", "lock")).slice(1))).toBeLessThan(550);
    clock.pass(600);
    await new Promise((resolve) => setImmediate(resolve));
    expect(await first.run("get", "lock")).toBe("$-1\r\n");
    if (step < hourMs) expect(await lock()).toBe("+OK\r\n");
    clock.pass(1100);
  }
  clock.wall += 5 * hourMs;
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
