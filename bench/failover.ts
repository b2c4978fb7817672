/**
 * Measures how long writes are unavailable after a leader change. One client per node writes
 * continuously.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

const settleMs = 1500;
const pauseMs = 2;

/** Writes through every node, and remembers the longest time without a success. */
export class GapClock {
  private readonly clients: Redis[];
  private lastMs = performance.now();
  private longestMs = 0;
  private over = false;

  constructor(ports: readonly number[]) {
    const once = { maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false };
    const options = { ...once, enableOfflineQueue: false, retryStrategy: () => 10 };
    this.clients = ports.map((port) => new Redis({ port, ...options }));
    for (const client of this.clients) {
      client.on("error", () => {});
      void this.write(client);
    }
  }

  private async write(client: Redis): Promise<void> {
    while (!this.over) {
      const written = await client.set("gap", "x").catch(() => null);
      const nowMs = performance.now();
      if (written !== null) {
        this.longestMs = Math.max(this.longestMs, nowMs - this.lastMs);
        this.lastMs = nowMs;
      }
      await sleep(pauseMs);
    }
  }

  /** @returns the longest time without a write, in milliseconds, around `act`. */
  async around(act: () => Promise<unknown>): Promise<number> {
    await sleep(settleMs);
    this.longestMs = 0;
    await act();
    const actedMs = performance.now();
    while (this.lastMs < actedMs) await sleep(pauseMs);
    await sleep(settleMs);
    return this.longestMs;
  }

  stop(): void {
    this.over = true;
    for (const client of this.clients) client.disconnect();
  }
}
