/**
 * Repeats an operation that has failed, with a backoff between the attempts. Hazard: an attempt
 * whose outcome is unknown may have taken effect, so only idempotent operations may be retried.
 * @module
 */
import { assert } from "./assert.ts";
import { isStrongroomError, StrongroomError } from "./errors.ts";
import type { Clock, Scheduler } from "./ports.ts";

/** Returns the delay in milliseconds after `count` consecutive attempts. The first count is 1. */
export type Backoff = (count: number) => number;

/** A delay that starts at `firstMs`, and grows by `factor` with each attempt up to `maxMs`. */
export function exponentialBackoff(firstMs: number, maxMs: number, factor = 2): Backoff {
  return (count) => Math.min(firstMs * factor ** (count - 1), maxMs);
}

/** The ports that `retry` uses. Without a clock, only the delays count as elapsed time. */
export interface RetryPorts {
  readonly scheduler: Pick<Scheduler, "delay">;
  readonly clock?: Pick<Clock, "monotonicMs">;
}

/** Describes the failures since the call of `retry`, or since the last call of `progressed`. */
export interface Failures {
  /** The number of failed attempts, including the current one. */
  readonly count: number;
  /** Milliseconds since the first of these attempts started. */
  readonly elapsedMs: number;
  /** Milliseconds since the first of these attempts failed. */
  readonly failingMs: number;
}

export interface RetryPolicy {
  /** The delay before the next attempt: a `Backoff`, or constant milliseconds. */
  readonly backoff: Backoff | number;
  /** Selects the errors to retry. Default: `isRetryable`. */
  readonly retryIf?: (error: Error, failures: Failures) => boolean;
  /** The maximum number of attempts, including the first. Default: no limit. */
  readonly attemptsMax?: number;
  /**
   * No retry is made once `elapsedMs` reaches this value. An attempt in progress is not
   * interrupted.
   */
  readonly deadlineMs?: number;
  /** Called and awaited before each delay. An error that it throws ends the retries. */
  readonly onRetry?: (error: Error, failures: Failures) => unknown;
  /** Interrupts the delay and prevents further attempts. */
  readonly signal?: AbortSignal;
}

/** True for an error that the error table marks as retryable. */
export const isRetryable = (error: Error): boolean => isStrongroomError(error) && error.retryable;

/**
 * Calls `attempt` until it succeeds or the policy gives up.
 * @param attempt - A long attempt may call `progressed`, which resets the backoff and the limits.
 * @throws the error of the last attempt, or the reason of the policy's signal.
 */
export async function retry<T>(
  { scheduler, clock }: RetryPorts,
  policy: RetryPolicy,
  attempt: (progressed: () => void) => Promise<T>,
): Promise<T> {
  const { backoff, retryIf = isRetryable, attemptsMax = Infinity, deadlineMs, signal } = policy;
  assert(deadlineMs === undefined || clock !== undefined, "a retry deadline requires a clock");
  let count = 0;
  let startMs = clock?.monotonicMs() ?? 0;
  let firstFailureMs = 0;
  let delayedMs = 0;
  const progressed = (): void => {
    count = 0;
    startMs = clock?.monotonicMs() ?? 0;
    delayedMs = 0;
  };
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await attempt(progressed);
    } catch (thrown) {
      signal?.throwIfAborted();
      const error = thrown as Error;
      const elapsedMs = Math.max((clock?.monotonicMs() ?? 0) - startMs, delayedMs);
      if (++count === 1) firstFailureMs = elapsedMs;
      const failures = { count, elapsedMs, failingMs: elapsedMs - firstFailureMs };
      const isExhausted = count >= attemptsMax || elapsedMs >= (deadlineMs ?? Infinity);
      if (!retryIf(error, failures) || isExhausted) throw error;
      await policy.onRetry?.(error, failures);
    }
    const delayMs = typeof backoff === "number" ? backoff : backoff(Math.max(count, 1));
    await scheduler.delay(delayMs, signal);
    delayedMs += delayMs;
  }
}

/** How often `stoppable` checks for a stop request during a delay. */
const stopPollMs = 200;

/** Returns a scheduler whose delays throw NODE_STOPPING soon after `stopping` becomes true. */
export function stoppable(
  scheduler: Pick<Scheduler, "delay">,
  stopping: () => boolean,
): Pick<Scheduler, "delay"> {
  return {
    async delay(ms, signal) {
      for (let leftMs = ms; leftMs > 0 && !stopping(); leftMs -= stopPollMs)
        await scheduler.delay(Math.min(leftMs, stopPollMs), signal);
      if (stopping()) throw new StrongroomError("NODE_STOPPING");
    },
  };
}
