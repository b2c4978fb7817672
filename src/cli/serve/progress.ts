/**
 * Startup progress, for the log and the admin port.
 * @module
 */
import type { Clock } from "../../base/ports.ts";
import { renderDuration } from "../admin/progress.ts";
import { renderBytes } from "../table.ts";
import type { Logger } from "./logger.ts";

const lineMs = 2000;
/** Less than 1 % of a step says little about the rest, unless it has taken this long. */
const estimateMs = 30_000;
/**
 * Each of the last few entries is logged individually. If a node was killed because an entry took
 * too long, that entry is one of them.
 */
const namedEntries = 4;

/** A step that has not advanced for this long is no longer shown by a node that has opened. */
const recentMs = 10_000;

export class StartProgress {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private step = "opening keys, store and log";
  private entry = 0;
  private last = 0;
  private measured = { name: "", done: 0, doneAtFirst: 0, firstMs: 0, lastMs: -Infinity };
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

  /** The copy or load that is in progress, if any. A member may need one at any time. */
  get ongoing(): string[] {
    const isRecent = this.clock.monotonicMs() - this.measured.lastMs < recentMs;
    return isRecent && this.entry === 0 ? [this.step] : [];
  }

  waiting(reason: string): void {
    this.entry = 0;
    this.step = `waiting: ${reason}`;
  }

  /** Reports a step that is measured in bytes. @param total - 0 if it is unknown. */
  advance(name: string, done: number, total: number): void {
    const nowMs = this.clock.monotonicMs();
    if (name !== this.measured.name || done < this.measured.done) {
      this.measured = { name, done, doneAtFirst: done, firstMs: nowMs, lastMs: nowMs };
    }
    const { doneAtFirst, firstMs } = Object.assign(this.measured, { done, lastMs: nowMs });
    const isLong = nowMs - firstMs >= lineMs;
    let progress = renderBytes(done);
    if (total > 0) progress += ` of ${renderBytes(total)}`;
    const isMeasured = done - doneAtFirst >= total / 100 || nowMs - firstMs >= estimateMs;
    if (isLong && isMeasured && done > doneAtFirst && done < total) {
      const leftMs = ((total - done) * (nowMs - firstMs)) / (done - doneAtFirst);
      progress += `, about ${renderDuration(leftMs)} left`;
    }
    this.entry = 0;
    this.step = `${name}: ${progress}`;
    if (!isLong || nowMs < this.nextLineMs) return;
    this.nextLineMs = nowMs + lineMs;
    this.logger.info({ progress }, name);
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
