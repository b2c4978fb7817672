/**
 * The Scheduler port on Node.
 * @module
 */
import { setImmediate as immediate, setTimeout as timeout } from "node:timers/promises";
import type { Scheduler } from "../../base/ports.ts";

export const systemScheduler: Scheduler = {
  yieldNow: () => immediate(),
  delay: (ms) => timeout(ms, undefined, { ref: false }),
};

/** The same, but a pending delay keeps the process alive. */
export const keepAliveScheduler: Scheduler = {
  yieldNow: () => immediate(),
  delay: (ms) => timeout(ms),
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
