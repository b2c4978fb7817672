/**
 * Aggregates the samples of one bucket after another, for ranges and for rules.
 *
 * Hazard: rules store their results, so every replica must compute the same bits. Samples are
 * therefore added in the order of time, with only `+ - * /` and the square root. The order of these
 * operations is the one that reproduces the replies of Redis 8.8.
 * @module
 */
import { bucketStart, earlier, type Grid, later, minus, plus, type Time } from "./time.ts";

/** The position of each, plus one, is its number in the stored format and in RDB data. */
export const aggregators = [
  ...["min", "max", "sum", "avg", "count", "first", "last", "range"],
  ...["std.p", "std.s", "var.p", "var.s", "twa", "countnan", "countall"],
] as const;
export type Aggregator = (typeof aggregators)[number];

/** The value of `lastTime` before the first number. */
export const never = -1;

const distance = (from: Time, to: Time): number => Number(minus(to, from));

/** In the comments below, a *number* is a sample whose value is not NaN. */
export class Bucket {
  readonly grid: Grid;
  /** The bucket covers [start, end). It is empty until `open` has been called. */
  start: Time = 0;
  end: Time = 0;
  /** The counts of numbers and of NaNs. */
  count = 0;
  nans = 0;
  sum = 0;
  squares = 0;
  /** The running mean once the sum has overflowed, and NaN before. */
  mean = Number.NaN;
  min = Number.MAX_VALUE;
  max = -Number.MAX_VALUE;
  first = Number.NaN;
  /** The newest number, which may belong to an earlier bucket. */
  last = Number.NaN;
  lastTime: Time = never;
  /** True if a number preceded the bucket. */
  hasPredecessor = false;
  /** The area under the line through the numbers, from `areaStart` to `lastTime`. */
  area = 0;
  areaStart: Time = 0;
  /** The time-weighted average covers only the part of the bucket between these times. */
  private readonly from: Time;
  private readonly to: Time;

  constructor(grid: Grid, from: Time = 0, to: Time = Number.POSITIVE_INFINITY) {
    this.grid = grid;
    this.from = from;
    this.to = to;
  }

  get isOpen(): boolean {
    return this.end > this.start;
  }

  contains(time: Time): boolean {
    return time < this.end && time >= this.start;
  }

  /** Begins the bucket that contains a time. */
  open(time: Time): void {
    this.start = bucketStart(this.grid, time);
    this.end = plus(this.start, this.grid.duration);
    this.count = this.nans = this.sum = this.squares = this.area = 0;
    this.mean = this.first = Number.NaN;
    this.min = Number.MAX_VALUE;
    this.max = -Number.MAX_VALUE;
    this.hasPredecessor = this.lastTime !== never;
    this.areaStart = later(this.start, this.from);
  }

  /** Declares the newest number before the first bucket. */
  follow(time: Time, value: number): void {
    this.lastTime = time;
    this.last = value;
  }

  /** @param time - Lies in the bucket, and is later than that of the previous sample. */
  add(time: Time, value: number): void {
    if (Number.isNaN(value)) {
      this.nans++;
      return;
    }
    if (this.count > 0) this.area += ((this.last + value) * distance(this.lastTime, time)) / 2;
    else this.begin(time, value);
    const count = ++this.count;
    const sum = this.sum + value;
    if (!Number.isFinite(sum)) {
      const mean = Number.isNaN(this.mean) ? this.sum / Math.max(1, count - 1) : this.mean;
      this.mean = mean * ((count - 1) / count) + value / count;
    }
    this.sum = sum;
    this.squares += value * value;
    if (value < this.min) this.min = value;
    if (value > this.max) this.max = value;
    this.last = value;
    this.lastTime = time;
  }

  private begin(time: Time, value: number): void {
    this.first = this.min = this.max = value;
    if (!this.hasPredecessor) this.areaStart = time;
    else {
      const atStart = this.interpolate(this.areaStart, time, value);
      this.area = ((atStart + value) * distance(this.areaStart, time)) / 2;
    }
  }

  /** The value at a time, on the line from the newest number to the next one. */
  private interpolate(at: Time, nextTime: Time, next: number): number {
    const { last, lastTime } = this;
    return last + (distance(lastTime, at) * (next - last)) / distance(lastTime, nextTime);
  }

  /** False if the aggregator ignores all samples of the bucket, which then counts as empty. */
  hasResult(aggregator: Aggregator): boolean {
    if (aggregator === "countnan") return this.nans > 0;
    return this.count > 0 || (aggregator === "countall" && this.nans > 0);
  }

  /** @param nextTime - With `next`, the number after the bucket. `next` is NaN if there is none. */
  result(aggregator: Aggregator, nextTime: Time = never, next = Number.NaN): number {
    if (aggregator === "twa") return this.weightedAverage(nextTime, next);
    if (aggregator === "sum") return this.sum;
    if (aggregator === "last") return this.last;
    if (aggregator === "count") return this.count;
    if (aggregator === "countnan") return this.nans;
    if (aggregator === "countall") return this.count + this.nans;
    if (this.count === 0) return Number.NaN;
    switch (aggregator) {
      case "avg":
        return Number.isNaN(this.mean) ? this.sum / this.count : this.mean;
      case "min":
      case "max":
      case "first":
        return this[aggregator];
      case "range":
        return this.max - this.min;
      case "var.p":
      case "var.s":
        return this.variance(aggregator === "var.s");
      case "std.p":
      case "std.s":
        return Math.sqrt(this.variance(aggregator === "std.s"));
    }
  }

  private variance(isSample: boolean): number {
    const { count, sum, squares } = this;
    if (count === 1) return 0;
    const mean = sum / count;
    // Rounding can make the sum of the squared deviations negative.
    const deviations = Math.max(0, squares - (2 * sum * sum) / count + mean * mean * count);
    return deviations / (isSample ? count - 1 : count);
  }

  private weightedAverage(nextTime: Time, next: number): number {
    const { areaStart, last, lastTime } = this;
    if (Number.isNaN(next)) {
      if (this.count === 0) return Number.NaN;
      return lastTime > areaStart ? this.area / distance(areaStart, lastTime) : last;
    }
    const end = earlier(this.end, this.to);
    const atEnd = this.interpolate(end, nextTime, next);
    if (this.count === 0) return (this.interpolate(areaStart, nextTime, next) + atEnd) / 2;
    const area = this.area + ((last + atEnd) * distance(lastTime, end)) / 2;
    return end > areaStart ? area / distance(areaStart, end) : last;
  }
}
