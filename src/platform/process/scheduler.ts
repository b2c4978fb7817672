/**
 * Node.js implementation of the Scheduler port.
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

/** A variant in which a pending delay keeps the process alive. */
export const keepAliveScheduler: Scheduler = {
  yieldNow: () => immediate(),
  delay: (ms, signal) => delay(ms, signal, true),
};

/** The `retry` ports for a CLI command, whose process must stay alive between attempts. */
export const keepAliveTime = { clock: systemClock, scheduler: keepAliveScheduler } as const;

/**
 * Keeps the process alive until the work has finished. A node's timers do not keep it alive, so a
 * program that awaits only this work would otherwise exit before it completes.
 */
export async function keepingAlive<T>(work: () => Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 60_000);
  try {
    return await work();
  } finally {
    clearInterval(timer);
  }
}
