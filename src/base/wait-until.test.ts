// Goal: a wait ends with its condition, its deadline or its signal, but never during progress.
import { expect, test } from "vitest";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { waitUntil } from "./wait-until.ts";

test.each([
  ["ends once the condition holds", 30, 0, [true, 30]],
  ["gives up at the deadline", 500, 0, [false, 100]],
  ["outlasts the deadline during progress", 500, 500, [true, 500]],
  ["gives up once the progress has stalled", 500, 200, [false, 300]],
])("waitUntil: it %s", async (_, doneMs, stallMs, expected) => {
  const time = new ManualTime();
  const { monotonicMs } = time.clock;
  const policy = { pollMs: 10, deadlineMs: 100, progress: () => Math.min(monotonicMs(), stallMs) };
  const outcomes = [time, { scheduler: time.scheduler }].map(async (ports) => [
    await waitUntil(ports, policy, () => monotonicMs() >= doneMs),
    monotonicMs(),
  ]);
  await time.advance(1000);
  expect(await Promise.all(outcomes)).toEqual([expected, expected]);
});

test("waitUntil: an abort ends the delay and cancels its timer", async () => {
  const time = new ManualTime();
  const ending = new AbortController();
  const waiting = waitUntil(time, { pollMs: 10, signal: ending.signal }, () => false);
  await time.advance(15);
  ending.abort();
  expect(await waiting).toBe(false);
  expect(time.pendingTimers).toBe(0);
});
