// Goal: a wait leaves neither a waiter nor a timer behind, whichever way it ends.
// @module-tag slow
import { expect, test } from "vitest";
import { isCollected } from "../platform/testing/collected.ts";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { Signal } from "./signal.ts";

test("signal: a notification wakes all waiters and cancels their timers", async () => {
  const time = new ManualTime();
  const signal = new Signal(time.scheduler);
  const waits = [signal.wait(1000), signal.wait(Number.POSITIVE_INFINITY)];
  signal.notify();
  await Promise.all(waits);
  await time.advance(0);
  expect(time.pendingTimers).toBe(0);
});

test("signal: a waiter is forgotten after its timeout", async () => {
  const time = new ManualTime();
  const signal = new Signal(time.scheduler);
  const wait = new WeakRef(signal.wait(10));
  await time.advance(10);
  expect(await isCollected(wait)).toBe(true);
  // The signal must outlive the collection.
  signal.notify();
});
