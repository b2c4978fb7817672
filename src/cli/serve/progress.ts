/**
 * Startup progress, for the log and the admin port.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import type { Logger } from "./logger.ts";

const lineMs = 2000;
/**
 * Each of the last few entries is logged individually. If a node was killed because an entry took
 * too long, that entry is one of them.
 */
const namedEntries = 4;

export class StartProgress {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private step = "opening keys, store and log";
  private entry = 0;
  private last = 0;
  private nextLineMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock;
    this.logger = logger;
  }

  /** The current step, in a few words. */
  get text(): string {
    const { entry, last } = this;
    return entry === 0 ? this.step : `replaying log entry ${entry} of ${last}`;
  }

  waiting(reason: string): void {
    this.step = `waiting: ${reason}`;
  }

  replaying(entry: number, last: number): void {
    this.entry = entry;
    this.last = Math.max(entry, last);
    const nowMs = this.clock.monotonicMs();
    if (nowMs < this.nextLineMs && last - entry >= namedEntries) return;
    this.nextLineMs = nowMs + lineMs;
    this.logger.info({ entry, last: this.last }, "replaying the log");
  }
}
