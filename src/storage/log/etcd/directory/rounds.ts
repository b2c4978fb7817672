/**
 * Runs a task regularly and on demand, one run at a time.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { Scheduler } from "../../../../base/ports.ts";
import { Signal } from "../../../../base/signal.ts";

export class Rounds {
  isStopped = false;
  private readonly task: () => Promise<void>;
  private readonly stopping: Signal;
  private running: Promise<void> = Promise.resolve();
  /** A run that has not started yet. */
  private next: Promise<void> | null = null;

  /** @param pauseMs - Returns the time from the end of a regular run to the next one. */
  constructor(scheduler: Scheduler, pauseMs: () => number, task: () => Promise<void>) {
    this.task = task;
    this.stopping = new Signal(scheduler);
    void this.repeat(pauseMs);
  }

  private async repeat(pauseMs: () => number): Promise<void> {
    while (!this.isStopped) {
      await this.stopping.wait(pauseMs());
      await this.run();
    }
  }

  /** Resolves after a run that started after the call. Concurrent callers share that run. */
  run(): Promise<void> {
    this.next ??= this.running.then(() => {
      assert(this.next !== null, "a round has started twice");
      this.running = this.next;
      this.next = null;
      return this.isStopped ? undefined : this.task();
    });
    return this.next;
  }

  stop(): void {
    this.isStopped = true;
    this.stopping.notify();
  }
}
