/**
 * Polls a condition. Hazard: a fixed deadline fails on a slow machine although the work would have
 * finished, so a caller that can measure the work's progress limits only the time without any.
 * @module
 */
import type { Backoff, RetryPorts } from "./retry.ts";

interface WaitPolicy {
  /** The delay between two checks: a `Backoff`, or constant milliseconds. */
  readonly pollMs: Backoff | number;
  /** The longest wait. A check in progress is not interrupted. Default: no limit. */
  readonly deadlineMs?: number;
  /** Read after each check. The deadline starts again whenever the value has changed. */
  readonly progress?: () => number;
  /** Interrupts the delay and prevents further checks. */
  readonly signal?: AbortSignal;
}

/**
 * Checks `isDone` immediately, and then after each delay.
 * @returns true once it holds, or false if the deadline passes or the signal is aborted first.
 * @throws the errors of `isDone`.
 */
export async function waitUntil(
  { scheduler, clock }: RetryPorts,
  { pollMs, deadlineMs = Number.POSITIVE_INFINITY, progress, signal }: WaitPolicy,
  isDone: () => boolean | Promise<boolean>,
): Promise<boolean> {
  let delayedMs = 0;
  const nowMs = (): number => clock?.monotonicMs() ?? delayedMs;
  let last = { value: progress?.(), atMs: nowMs() };
  for (let polls = 1; !signal?.aborted; polls++) {
    if (await isDone()) return true;
    const value = progress?.();
    if (value !== last.value) last = { value, atMs: nowMs() };
    if (nowMs() - last.atMs >= deadlineMs) break;
    const delayMs = typeof pollMs === "number" ? pollMs : pollMs(polls);
    try {
      await scheduler.delay(delayMs, signal);
    } catch (error) {
      if (error !== signal?.reason) throw error;
    }
    delayedMs += delayMs;
  }
  return false;
}
