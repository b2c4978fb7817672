// Goal: a wait ends with the work or at its limit, and leaves no timer or unhandled error behind.
// Method: a manual clock, and work that the test settles itself.
// @module-tag slow

import { expect, test } from "vitest";
import { keepAliveScheduler } from "../platform/process/scheduler.ts";
import { isCollected } from "../platform/testing/collected.ts";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { abortable, withTimeout } from "./timeout.ts";

const never = new Promise<never>(() => {});

test("withTimeout: work that ends in time decides the result and cancels the timer", async () => {
  const time = new ManualTime();
  const failure = new Error("failed");
  const throwing = (): Promise<void> => {
    throw failure;
  };
  expect(await withTimeout(time.scheduler, 100, Promise.resolve(7))).toBe(7);
  await expect(withTimeout(time.scheduler, 100, throwing)).rejects.toBe(failure);
  await time.advance(0);
  expect(time.pendingTimers).toBe(0);
});

test("withTimeout: the work's signal is aborted at the timeout, and only then", async () => {
  const time = new ManualTime();
  const signals: AbortSignal[] = [];
  const work = (result: Promise<string>) => (signal: AbortSignal) => {
    signals.push(signal);
    return result;
  };
  await withTimeout(time.scheduler, 100, work(Promise.resolve("quick")));
  const slow = withTimeout(time.scheduler, 100, work(never), () => "fallback");
  await time.advance(99);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, false]);
  await time.advance(1);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, true]);
  expect(await slow).toBe("fallback");
});

test("withTimeout: the timeout's error wins over the error of the aborted work", async () => {
  const time = new ManualTime();
  const work = (signal: AbortSignal) => abortable(never, signal);
  const outcome = withTimeout(time.scheduler, 100, work, () => {
    throw new Error("too late");
  }).catch((error: Error) => error.message);
  await time.advance(100);
  expect(await outcome).toBe("too late");
});

test("delay: an abort rejects with its reason and releases the process", async () => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const controller = new AbortController();
  const reason = new Error("stop");
  const before = timers();
  const delay = keepAliveScheduler.delay(60_000, controller.signal);
  expect(timers()).toBe(before + 1);
  controller.abort(reason);
  await expect(delay).rejects.toBe(reason);
  expect(timers()).toBe(before);
  await expect(keepAliveScheduler.delay(60_000, controller.signal)).rejects.toBe(reason);
});

test("withTimeout: pending work does not keep a caller that has given up", async () => {
  const time = new ManualTime();
  const work = Promise.withResolvers<string>();
  const first = new WeakRef(withTimeout(time.scheduler, 10, work.promise));
  const second = withTimeout(time.scheduler, 20, work.promise);
  await time.advance(10);
  expect(await isCollected(first)).toBe(true);
  work.resolve("done");
  expect(await second).toBe("done");
  expect(await withTimeout(time.scheduler, 10, work.promise)).toBe("done");
});
