/**
 * Limits how long a caller waits for asynchronous work. Hazard: a promise cannot be cancelled, so
 * the work continues after the caller has given up, unless it watches its signal.
 * @module
 */
import type { Scheduler } from "./ports.ts";

/** The abort reason of a timer that is no longer needed. Sharing it saves a stack trace. */
const timerCancelled = new Error("the timer was cancelled");

/**
 * Settles like `work`, or like `onTimeout` if the work takes longer than `ms` milliseconds. The
 * timer is cancelled as soon as the work ends, and a failure after the timeout is ignored.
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
  const start = async (): Promise<T> => (typeof work === "function" ? work(timeout.signal) : work);
  const fallBack = async (): Promise<Fallback> => onTimeout?.() as Fallback;
  return new Promise((resolve, reject) => {
    const expire = (): void => {
      if (timer.signal.aborted) return;
      resolve(fallBack());
      timeout.abort();
    };
    scheduler.delay(ms, timer.signal).then(expire, () => {});
    start()
      .finally(() => timer.abort(timerCancelled))
      .then(resolve, reject);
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
