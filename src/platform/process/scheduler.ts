/**
 * The Scheduler port on Node.
 * @module
 */

import { setImmediate as immediate } from "node:timers/promises";
import type { Scheduler } from "../../base/ports.ts";
import { abortable } from "../../base/timeout.ts";
import { systemClock } from "./clock.ts";

function delay(ms: number, signal: AbortSignal | undefined, keepsAlive: boolean): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  if (!keepsAlive) timer.unref();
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

/** The ports of `retry` for a command, which must stay alive between its attempts. */
export const keepAliveTime = { clock: systemClock, scheduler: keepAliveScheduler } as const;

/**
 * Keeps the process alive until the work has finished. Hazard: a node's timers do not, so a program
 * that awaits only this work would exit in the middle of it.
 */
export async function keepingAlive<T>(work: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
