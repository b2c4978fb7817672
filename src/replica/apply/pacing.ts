/**
 * Yields periodically during a long sequence of log entries, such as the replay at startup, so that
 * the process can respond to health checks and signals.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";

interface PacingDeps {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly stopping: () => boolean;
}

const turnMs = 50;

export class ReplayPacing {
  private readonly deps: PacingDeps;
  private turnEndMs = 0;

  constructor(deps: PacingDeps) {
    this.deps = deps;
  }

  /**
   * Call before each entry that is read from the log.
   * @throws NODE_STOPPING if the node was asked to stop during startup.
   */
  async before(isStarting: boolean): Promise<void> {
    const { clock, scheduler, stopping } = this.deps;
    if (clock.monotonicMs() < this.turnEndMs) return;
    await scheduler.yieldNow();
    if (isStarting && stopping()) throw new StrongroomError("NODE_STOPPING");
    this.turnEndMs = clock.monotonicMs() + turnMs;
  }
}
