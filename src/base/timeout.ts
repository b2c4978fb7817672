/**
 * Limits how long a caller waits for asynchronous work. Hazard: a promise cannot be cancelled, so
 * the work continues after the caller has given up, unless it watches its signal.
 * @module
 */
import type { Scheduler } from "./ports.ts";

/** The abort reason of a timer that is no longer needed. Sharing it saves a stack trace. */
export const timerCancelled = new Error("the timer was cancelled");

/** The callers that are waiting for each pending promise. */
const waitersByWork = new WeakMap<Promise<unknown>, Set<() => void>>();

/**
 * The functions to call when the work settles. A callback of `then` cannot be removed, so a loop
 * that waits for the same promise again after each timeout would otherwise keep one per attempt.
 */
function waitersOf(work: Promise<unknown>): Set<() => void> {
  const known = waitersByWork.get(work);
  if (known !== undefined) return known;
  const waiters = new Set<() => void>();
  const settled = (): void => {
    waitersByWork.delete(work);
    for (const wake of waiters) wake();
  };
  waitersByWork.set(work, waiters);
  work.then(settled, settled);
  return waiters;
}

/**
 * Settles like `work`, or like `onTimeout` if the work takes longer than `ms` milliseconds. The
 * timer is cancelled as soon as the work ends, and a failure after the timeout is ignored.
 * @param ms - May be Infinity.
 * @param work - A promise, or a function that starts the work. The function's signal is aborted
 *   at the timeout.
 * @param onTimeout - Returns a fallback value or throws. Without it, the fallback is undefined.
 */
export function withTimeout<T, Fallback = undefined>(
  scheduler: Pick<Scheduler, "delay">,
  ms: number,
  work: Promise<T> | ((signal: AbortSignal) => Promise<T>),
  onTimeout?: () => Fallback,
): Promise<T | Fallback> {
  const timer = new AbortController();
  const timeout = new AbortController();
  const fallBack = async (): Promise<Fallback> => onTimeout?.() as Fallback;
  return new Promise((resolve) => {
    const expire = (): void => {
      if (timer.signal.aborted) return;
      waiters.delete(finish);
      resolve(fallBack());
      timeout.abort();
    };
    const finish = (): void => {
      timer.abort(timerCancelled);
      resolve(running);
    };
    if (ms !== Infinity) scheduler.delay(ms, timer.signal).then(expire, () => {});
    const running = typeof work === "function" ? Promise.try(work, timeout.signal) : work;
    const waiters = waitersOf(running).add(finish);
  });
}

/** Settles like `work`, but rejects with the signal's reason as soon as the signal is aborted. */
export function abortable<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", giveUp));
    if (signal.aborted) giveUp();
    else signal.addEventListener("abort", giveUp);
  });
}
