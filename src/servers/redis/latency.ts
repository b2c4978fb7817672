/**
 * Collects the data of LATENCY (redis.io, Latency monitoring): samples of events that reached
 * `latency-monitor-threshold`, at most one per second, and a histogram of durations per command.
 * Both are bounded: 160 samples per event, 24 KiB per command.
 * @module
 */
import { DurationHistogram } from "./duration-histogram.ts";

/** As in latency.h of Redis 7.0. */
const samplesMax = 160;

interface Sample {
  readonly unixSeconds: number;
  ms: number;
}

export interface Series {
  readonly samples: Sample[];
  /** The longest duration since the last reset. */
  maxMs: number;
}

/** Combines the series of several nodes. Each second keeps its longest sample. */
export function mergeSeries(all: readonly (readonly [string, Series])[]): Map<string, Series> {
  const merged = new Map<string, Series>();
  for (const [event, parts] of Map.groupBy(all, ([name]) => name)) {
    const sorted = parts
      .flatMap(([, { samples }]) => samples)
      .sort((one, other) => one.unixSeconds - other.unixSeconds || one.ms - other.ms);
    const longest = sorted.filter((one, at) => one.unixSeconds !== sorted[at + 1]?.unixSeconds);
    const maxMs = Math.max(...parts.map(([, series]) => series.maxMs));
    merged.set(event, { samples: longest.slice(-samplesMax), maxMs });
  }
  return merged;
}

export class Latency {
  /** `slowlog-log-slower-than`; a negative value disables the log. */
  slowUsec = 10_000;
  /** `latency-monitor-threshold`; 0 disables sampling. */
  thresholdMs = 0;
  /** The `latency-tracking` setting. If true, a histogram is kept for every command. */
  tracking = true;
  /** `latency-tracking-info-percentiles`, for INFO latencystats. */
  percentiles: readonly number[] = [50, 99, 99.9];
  readonly series = new Map<string, Series>();
  private readonly histograms = new Map<object, DurationHistogram>();

  /** True if every command must be timed, even commands that are normally fast. */
  get timesAll(): boolean {
    return this.thresholdMs > 0 || (this.slowUsec >= 0 && this.slowUsec < 10_000);
  }

  /** Adds a sample of an event, unless it is below the threshold. */
  note(event: string, ms: number, nowMs: number): void {
    const whole = Math.floor(ms);
    if (this.thresholdMs === 0 || whole < this.thresholdMs) return;
    let series = this.series.get(event);
    if (series === undefined) {
      series = { samples: [], maxMs: 0 };
      this.series.set(event, series);
    }
    series.maxMs = Math.max(series.maxMs, whole);
    const unixSeconds = Math.floor(nowMs / 1000);
    const last = series.samples.at(-1);
    if (last?.unixSeconds === unixSeconds) last.ms = Math.max(last.ms, whole);
    else series.samples.push({ unixSeconds, ms: whole });
    if (series.samples.length > samplesMax) series.samples.shift();
  }

  /** @returns the events whose series were removed. */
  reset(events: readonly string[]): string[] {
    const names = events.length === 0 ? [...this.series.keys()] : events;
    return names.filter((name) => this.series.delete(name));
  }

  /** Adds the duration of a command to its histogram. */
  count(command: object, ms: number, times: number): void {
    if (!this.tracking) return;
    let histogram = this.histograms.get(command);
    if (histogram === undefined) {
      histogram = new DurationHistogram();
      this.histograms.set(command, histogram);
    }
    histogram.add(ms * 1e6, times);
  }

  /** Null if no durations have been recorded for this command. */
  histogramOf(command: object): DurationHistogram | null {
    return this.histograms.get(command) ?? null;
  }

  resetHistograms(): void {
    this.histograms.clear();
  }
}
