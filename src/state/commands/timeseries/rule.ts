/**
 * A compaction rule, which writes one aggregate of each bucket of its source to its destination.
 * The source holds the rule, with the state of the open bucket. That state has the same items in a
 * head as in RDB data, so an imported rule continues exactly where Redis left it.
 * @module
 */
import { type Aggregator, aggregators, Bucket, never } from "./bucket.ts";
import type { Sample } from "./samples.ts";
import { earlier, type Grid, later, type Time, timeMax } from "./time.ts";

/** The three kinds of items of which a module's value in RDB data consists. */
export interface ItemWriter {
  unsigned(value: Time): void;
  double(value: number): void;
  string(bytes: Buffer): void;
}

/** @throws InvalidSeries if the next item has another kind. */
export interface ItemReader {
  unsigned(): Time;
  double(): number;
  string(): Buffer;
}

/** Untrusted data is no series that can be stored. The message describes the value. */
export class InvalidSeries extends Error {
  constructor(message = "a time series whose layout is invalid") {
    super(message);
  }
}

export function bounded(value: Time, min: Time, max: Time): Time {
  if (value < min || value > max) throw new InvalidSeries("a time series with an invalid field");
  return value;
}

/** Stands for the start of the open bucket if there is none. */
const noBucket = 2n ** 64n - 1n;
/** No series has this many samples. */
const countMax = 2 ** 52;

/** Hazard: if an excessive count were refused, adding a sample could make a head unreadable. */
const checked = (count: Time): number =>
  Math.min(Math.max(Math.floor(Number(count)) || 0, 0), countMax);

/** Receives the aggregate of a closed bucket. @param start - May be negative. */
type ResultVisitor = (start: Time, value: number) => void;

export class Rule {
  destination: Buffer;
  readonly aggregator: Aggregator;
  readonly grid: Grid;
  bucket: Bucket;
  /**
   * True if the source's newest sample belongs in `bucket`, but has not been added. A counter that
   * changes this sample again and again then need not recompute the whole bucket each time.
   */
  lacksNewest = false;

  constructor(destination: Buffer, aggregator: Aggregator, grid: Grid) {
    this.destination = destination;
    this.aggregator = aggregator;
    this.grid = grid;
    this.bucket = new Bucket(grid);
  }

  /** Adds the source's newest sample to the bucket, unless it is already included. */
  include(newest: Sample | null): void {
    if (this.lacksNewest && newest !== null) this.bucket.add(newest.time, newest.value);
    this.lacksNewest = false;
  }

  /** Takes a sample that follows `newest`, and reports the bucket that it closes, if any. */
  advance(newest: Sample | null, time: Time, value: number, closed: ResultVisitor): void {
    const { bucket, aggregator } = this;
    this.include(newest);
    this.lacksNewest = true;
    if (bucket.contains(time)) return;
    if (bucket.hasResult(aggregator)) closed(bucket.start, bucket.result(aggregator, time, value));
    bucket.open(time);
  }

  write(out: ItemWriter): void {
    const { bucket, aggregator, grid } = this;
    out.string(this.destination);
    out.unsigned(grid.duration);
    out.unsigned(grid.alignment);
    out.unsigned(aggregators.indexOf(aggregator) + 1);
    out.unsigned(bucket.isOpen ? later(bucket.start, 0) : noBucket);
    out.unsigned(Number(bucket.hasResult(aggregator)));
    writeState(out, bucket, aggregator);
  }

  /** @param hasFlag - False for the encodings that do not say whether the bucket is empty. */
  static read(items: ItemReader, hasFlag = true): Rule {
    const destination = items.string();
    const duration = bounded(items.unsigned(), 1, timeMax);
    const alignment = bounded(items.unsigned(), 0, timeMax);
    const aggregator = aggregators[Number(bounded(items.unsigned(), 1, aggregators.length)) - 1];
    const rule = new Rule(destination, aggregator, { duration, alignment });
    const start = items.unsigned();
    if (start !== noBucket) rule.bucket.open(bounded(start, 0, timeMax));
    const hasResult = !hasFlag || items.unsigned() !== 0;
    rule.bucket.count = Number(hasResult);
    readState(items, rule.bucket, aggregator);
    if (start === noBucket) rule.bucket = new Bucket(rule.grid);
    return rule;
  }
}

function writeState(out: ItemWriter, bucket: Bucket, aggregator: Aggregator): void {
  switch (aggregator) {
    case "min":
    case "max":
    case "range":
      out.double(aggregator === "min" ? -Number.MAX_VALUE : bucket.max);
      out.double(aggregator === "max" ? Number.MAX_VALUE : bucket.min);
      break;
    case "avg":
      out.double(Number.isNaN(bucket.mean) ? bucket.sum : bucket.mean);
      out.double(bucket.count);
      out.unsigned(Number(!Number.isNaN(bucket.mean)));
      break;
    case "first":
      out.double(bucket.first);
      out.unsigned(Number(bucket.count === 0));
      break;
    case "std.p":
    case "std.s":
    case "var.p":
    case "var.s":
      out.double(bucket.sum);
      out.double(bucket.squares);
      out.unsigned(bucket.count);
      break;
    case "twa":
      writeArea(out, bucket);
      break;
    default:
      out.double(bucket.result(aggregator));
  }
}

function readState(items: ItemReader, bucket: Bucket, aggregator: Aggregator): void {
  switch (aggregator) {
    case "min":
    case "max":
    case "range":
      bucket.max = items.double();
      bucket.min = items.double();
      break;
    case "avg":
      bucket.sum = items.double();
      bucket.count = checked(items.double());
      if (items.unsigned() === 0) break;
      bucket.mean = bucket.sum;
      bucket.sum = Number.POSITIVE_INFINITY;
      break;
    case "first":
      bucket.first = items.double();
      bucket.count = Number(items.unsigned() === 0);
      break;
    case "std.p":
    case "std.s":
    case "var.p":
    case "var.s":
      bucket.sum = items.double();
      bucket.squares = items.double();
      bucket.count = checked(items.unsigned());
      break;
    case "twa":
      readArea(items, bucket);
      break;
    case "sum":
    case "last":
      bucket[aggregator] = items.double();
      break;
    default:
      bucket[aggregator === "countnan" ? "nans" : "count"] = checked(items.double());
  }
}

function writeArea(out: ItemWriter, bucket: Bucket): void {
  const lastTime = later(bucket.lastTime, 0);
  out.double(bucket.area);
  out.unsigned(lastTime);
  out.double(bucket.last);
  out.unsigned(later(bucket.start, 0));
  out.unsigned(bucket.end);
  out.unsigned(bucket.areaStart);
  out.unsigned(lastTime);
  out.unsigned(Number(!bucket.hasPredecessor));
  out.unsigned(bucket.count);
  out.unsigned(0);
}

function readArea(items: ItemReader, bucket: Bucket): void {
  bucket.area = items.double();
  // Redis leaves arbitrary values in the times that it does not use yet.
  const lastTime = earlier(items.unsigned(), timeMax);
  const last = items.double();
  // The start and the end of the bucket follow from the rule.
  items.unsigned();
  items.unsigned();
  const areaStart = earlier(items.unsigned(), timeMax);
  // The area ends at `lastTime`.
  items.unsigned();
  bucket.hasPredecessor = items.unsigned() === 0;
  bucket.count = checked(items.unsigned());
  items.unsigned();
  if (bucket.count > 0) bucket.areaStart = areaStart;
  if (bucket.count > 0 || bucket.hasPredecessor) bucket.follow(lastTime, last);
  else bucket.follow(never, Number.NaN);
}
