// Goal: `retry` follows its backoff, and gives up exactly when its policy says so.
// Method: a manual clock, and an operation that records the time of each attempt.
import { expect, test } from "vitest";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { StrongroomError } from "./errors.ts";
import { exponentialBackoff, type RetryPolicy, retry, stoppable } from "./retry.ts";

const outage = new StrongroomError("KEK_UNAVAILABLE");

/** Retries `attempt` for a minute. Returns the times of the attempts, and the outcome. */
async function retried(
  policy: RetryPolicy,
  attempt: (count: number, progressed: () => void) => unknown = () => Promise.reject(outage),
) {
  const time = new ManualTime();
  const times: number[] = [];
  const outcome = retry(time, policy, async (progressed) =>
    attempt(times.push(time.clock.monotonicMs()), progressed),
  ).catch((error) => error);
  await time.advance(60_000);
  return { times, outcome: await outcome };
}

test("retry: the delay grows up to its limit until an attempt succeeds", async () => {
  const backoff = exponentialBackoff(100, 300);
  const result = await retried({ backoff }, (count) => count === 5 || Promise.reject(outage));
  expect(result).toEqual({ times: [0, 100, 300, 600, 900], outcome: true });
});

test("retry: by default, permanent errors and bugs are not retried", async () => {
  for (const error of [new StrongroomError("KEK_DENIED"), new TypeError("a bug")]) {
    const result = await retried({ backoff: 100 }, () => Promise.reject(error));
    expect(result).toEqual({ times: [0], outcome: error });
  }
});

test("retry: each limit ends the attempts with the last error", async () => {
  const expected = { times: [0, 100, 200], outcome: outage };
  expect(await retried({ backoff: 100, attemptsMax: 3 })).toEqual(expected);
  expect(await retried({ backoff: 100, deadlineMs: 200 })).toEqual(expected);
  expect(await retried({ backoff: 100, retryIf: (_, { count }) => count < 3 })).toEqual(expected);
});

test("retry: progress resets the backoff and the limits", async () => {
  const policy = { backoff: exponentialBackoff(100, 1000), attemptsMax: 3, deadlineMs: 350 };
  const { times } = await retried(policy, (count, progressed) => {
    if (count === 3) progressed();
    throw outage;
  });
  expect(times).toEqual([0, 100, 300, 400, 600]);
});

test("retry: the duration of an attempt counts as elapsed time", async () => {
  const time = new ManualTime();
  const seen: unknown[] = [];
  const onRetry: RetryPolicy["onRetry"] = (_, failures) => seen.push(failures);
  const slow = () => time.scheduler.delay(1000).then(() => Promise.reject(outage));
  const outcome = retry(time, { backoff: 100, deadlineMs: 3000, onRetry }, slow).catch(() => {});
  await time.advance(10_000);
  await outcome;
  expect(seen).toEqual([
    { count: 1, elapsedMs: 1000, failingMs: 0 },
    { count: 2, elapsedMs: 2100, failingMs: 1100 },
  ]);
});

test("retry: an abort or a stop request interrupts a long delay", async () => {
  const time = new ManualTime();
  const controller = new AbortController();
  const { signal } = controller;
  const scheduler = stoppable(time.scheduler, () => signal.aborted);
  const fail = () => Promise.reject(outage);
  const outcomes = Promise.allSettled([
    retry(time, { backoff: 60_000, signal }, fail),
    retry({ scheduler }, { backoff: 60_000 }, fail),
  ]);
  await time.advance(1000);
  controller.abort("aborted");
  await time.advance(200);
  expect(time.pendingTimers).toBe(0);
  expect(await outcomes).toMatchObject([
    { reason: "aborted" },
    { reason: { code: "NODE_STOPPING" } },
  ]);
});
