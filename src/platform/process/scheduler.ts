/**
 * The Scheduler port on Node.
 * @module
 */
import { setImmediate as immediate } from "node:timers/promises";
import type { Scheduler } from "../../base/ports.ts";
import { abortable } from "../../base/timeout.ts";

function delay(ms: number, signal: AbortSignal | undefined, keepsAlive: boolean): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  if (!keepsAlive) timer.unref();
  if (signal === undefined) return promise;
  return abortable(promise, signal).finally(() => clearTimeout(timer));
}

export const systemScheduler: Scheduler = {
  yieldNow: () => immediate(),
  delay: (ms, signal) => delay(ms, signal, false),
};

/** The same, but a pending delay keeps the process alive. */
export const keepAliveScheduler: Scheduler = {
  yieldNow: () => immediate(),
  delay: (ms, signal) => delay(ms, signal, true),
};

/**
 * Keeps the process alive until the work has ended. Hazard: the timers of a node do not, so a
 * program that awaits only this work would exit in the middle of it.
 */
export async function keepingAlive<T>(work: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
