/**
 * A clock for the time that this node spends waiting for others. Hazard: a node receives nothing
 * while a request blocks its event loop. On the monotonic clock, etcd and all other nodes would
 * afterwards appear to have been silent. A lease must never use this clock, because it also expires
 * while its holder is blocked.
 * @module
 */
import type { Clock, Scheduler } from "./ports.ts";

const sampleMs = 100;
/** A longer interval between two readings means that the event loop was blocked. */
const stepMsMax = 250;

export class RunningTime {
  private readonly clock: Pick<Clock, "monotonicMs">;
  private readMs: number;
  private totalMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.clock = clock;
    this.readMs = clock.monotonicMs();
  }

  /** Milliseconds since the construction, in which each pause counts as at most `stepMsMax`. */
  readonly read = (): number => {
    const nowMs = this.clock.monotonicMs();
    this.totalMs += Math.min(nowMs - this.readMs, stepMsMax);
    this.readMs = nowMs;
    return this.totalMs;
  };

  /** Keeps the clock running while nothing else reads it. */
  async sample(scheduler: Scheduler, isStopped: () => boolean): Promise<void> {
    while (!isStopped()) {
      this.read();
      await scheduler.delay(sampleMs);
    }
  }
}
