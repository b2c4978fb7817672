/**
 * Measures latency at a fixed arrival rate (an open-loop load). Operations arrive at random times,
 * whether or not earlier ones have been answered. A latency runs from the planned arrival to the
 * last byte of the last reply, so a stalled server cannot hide the operations that it has delayed.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { applicationKeys, type Command, id, random } from "./application-loads.ts";
import { clientOptions, type Deployment } from "./deployment.ts";
import { clients } from "./load.ts";

/** A number in the format of valkey-benchmark. */
const anyKey = (): string => String(Math.floor(Math.random() * applicationKeys)).padStart(12, "0");

async function perform(client: Redis, commands: readonly Command[]): Promise<void> {
  const key = anyKey();
  const fill = (word: string): string => word.replace(id, key).replace(random, anyKey);
  const pipeline = client.pipeline();
  for (const [name, ...args] of commands) pipeline.callBuffer(name, ...args.map(fill));
  for (const [error] of (await pipeline.exec()) ?? []) if (error !== null) throw error;
}

/**
 * @param rate - Operations per second.
 * @returns the latency of each operation, in milliseconds.
 */
export async function latenciesAt(
  deployment: Deployment,
  commands: readonly Command[],
  rate: number,
  seconds: number,
): Promise<number[]> {
  const options = { ...clientOptions(deployment), enableReadyCheck: false };
  const pool = Array.from({ length: clients }, () => new Redis(options));
  try {
    await Promise.all(pool.map((client) => perform(client, commands)));
    const latencies: Promise<number | Error>[] = [];
    for (let n = 0, nextMs = performance.now(); n < rate * seconds; n++) {
      // The intervals of a Poisson process have an exponential distribution.
      nextMs -= (Math.log(1 - Math.random()) * 1000) / rate;
      const dueMs = nextMs;
      while (performance.now() < dueMs) await sleep(1);
      const elapsed = (): number => performance.now() - dueMs;
      latencies.push(perform(pool[n % clients], commands).then(elapsed, (error: Error) => error));
    }
    const results = await Promise.all(latencies);
    for (const result of results) if (result instanceof Error) throw result;
    return results as number[];
  } finally {
    for (const client of pool) client.disconnect();
  }
}
