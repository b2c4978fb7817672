/**
 * Changes the samples of a series, and keeps the destinations of its rules equal to the aggregates
 * of its closed buckets. A new newest sample only advances each rule. Any other change makes the
 * rule read the affected buckets again.
 *
 * Invariant: each function here first reads what it needs and checks the budget, so it either makes
 * its whole change or throws before making any.
 * @module
 */
import { Bucket } from "./bucket.ts";
import { destinationOf } from "./links.ts";
import { Rule } from "./rule.ts";
import type { Sample } from "./samples.ts";
import { type Cost, type Series, seriesPrice } from "./series.ts";
import { bucketStart, earlier, later, minus, plus, type Time, timeMax } from "./time.ts";

/**
 * The most buckets that keep samples after one change: those at both ends, and their neighbours.
 */
const recomputedBucketsMax = 4;

/** The buckets of a rule that a change affects. */
interface Correction {
  readonly rule: Rule;
  readonly destination: Series;
  /** They cover [start, end). */
  readonly start: Time;
  readonly end: Time;
  /** For `twa`: the newest number before them. */
  readonly predecessor: Sample | null;
}

/** Null if the rule no longer counts, in which case it is dropped. */
function destinationOrDrop(series: Series, rule: Rule): Series | null {
  const destination = destinationOf(series, rule);
  if (destination === null) series.head.rules = series.head.rules.filter((one) => one !== rule);
  return destination;
}

function putResult(destination: Series, start: Time, value: number): void {
  const time = later(start, 0);
  if (time >= destination.cutoff) destination.put(time, value);
}

/** Adds a sample that is later than all others. @throws OverBudget */
export function appendSample(series: Series, time: Time, value: number): void {
  const { db, head } = series;
  const cost: Cost = { units: 0, bytes: 0 };
  const closed: (Sample & { readonly destination: Series })[] = [];
  series.addPutCost(cost, time);
  for (const rule of head.rules)
    rule.advance(head.newest, time, value, (start, result) => {
      const destination = destinationOrDrop(series, rule);
      if (destination === null) return;
      destination.addPutCost(cost, start);
      closed.push({ destination, time: start, value: result });
    });
  db.budget.need(cost.units, cost.bytes);
  series.put(time, value);
  series.save();
  for (const { destination, time: start, value: result } of closed) {
    putResult(destination, start, result);
    destination.save();
    db.notify("d", "ts.add:dest", destination.key);
  }
}

/** Inserts or replaces a sample that is not later than the newest one. @throws OverBudget */
export function replaceSample(series: Series, time: Time, value: number): void {
  const isNewest = time === series.head.newest?.time;
  // With `twa`, the first sample of a bucket also determines how the previous one has ended.
  const isUnaffected = ({ lacksNewest, aggregator, bucket }: Rule): boolean =>
    isNewest && lacksNewest && (aggregator !== "twa" || bucket.count > 0);
  const cost: Cost = { units: 0, bytes: 0 };
  series.addPutCost(cost, time);
  const rules = series.head.rules.filter((rule) => !isUnaffected(rule));
  correcting(series, rules, { from: time, to: time, reopens: false }, cost, () =>
    series.put(time, value),
  );
}

/** Deletes the samples in [from, to]. @returns their number. @throws OverBudget */
export function deleteSamples(series: Series, from: Time, to: Time): number {
  const oldest = series.first(from, to);
  const newest = series.last(from, to);
  if (oldest === null || newest === null) return 0;
  const cost: Cost = { units: 0, bytes: 0 };
  series.addDeletionCost(cost, from, to);
  const reopens = newest.time === series.head.newest?.time;
  const change = { from: oldest.time, to: newest.time, reopens };
  return correcting(series, series.head.rules, change, cost, () => series.delete(from, to));
}

/** The times of the first and the last changed sample. */
interface Change {
  readonly from: Time;
  readonly to: Time;
  /** True if the newest sample is deleted, so that an earlier bucket may be the open one again. */
  readonly reopens: boolean;
}

/** @param cost - That of `apply`, which changes the samples. */
function correcting<Result>(
  series: Series,
  rules: readonly Rule[],
  change: Change,
  cost: Cost,
  apply: () => Result,
): Result {
  const { budget } = series.db;
  const corrections = budget.reading(() =>
    rules.flatMap((rule) => planCorrection(series, rule, change, cost) ?? []),
  );
  budget.need(cost.units, cost.bytes);
  const result = apply();
  for (const correction of corrections) correct(series, correction);
  series.save();
  return result;
}

/** Also adds the cost of `correct`. @returns null if the rule no longer counts. */
function planCorrection(series: Series, rule: Rule, change: Change, cost: Cost): Correction | null {
  const destination = destinationOrDrop(series, rule);
  if (destination === null) return null;
  const { grid } = rule;
  const isWeighted = rule.aggregator === "twa";
  // The earlier buckets may have lost samples to the retention.
  const oldest = bucketStart(grid, earlier(series.cutoff, change.from));
  const before = isWeighted ? series.last(oldest, minus(change.from, 1), true) : null;
  const reopened = change.reopens ? series.last(oldest, minus(change.from, 1)) : null;
  const start = bucketStart(grid, (before ?? reopened)?.time ?? change.from);
  const after = isWeighted ? series.first(plus(change.to, 1), timeMax, true) : null;
  const last = isWeighted ? ((after ?? series.head.newest) as Sample).time : change.to;
  const end = plus(bucketStart(grid, last), grid.duration);
  const predecessor = isWeighted ? series.last(0, minus(start, 1), true) : null;
  const rows = series.rowsBetween(start, change.from) + series.rowsBetween(change.to, end);
  series.db.budget.pay((rows + 1) * seriesPrice.replayedRow);
  cost.units += (rows + recomputedBucketsMax) * seriesPrice.row;
  destination.addDeletionCost(cost, start, end);
  for (let n = 0; n < recomputedBucketsMax; n++) destination.addPutCost(cost, start);
  return { rule, destination, start, end, predecessor };
}

/** Passes the buckets through a new copy of the rule, as if their samples arrived in order. */
function correct(series: Series, { rule, destination, start, end, predecessor }: Correction): void {
  const replay = new Rule(rule.destination, rule.aggregator, rule.grid);
  if (predecessor !== null) replay.bucket.follow(predecessor.time, predecessor.value);
  const results: Sample[] = [];
  const closed = (time: Time, value: number): unknown => results.push({ time, value });
  let previous: Sample | null = null;
  let isClosed = false;
  series.walk(start, timeMax, (time, value) => {
    replay.advance(previous, time, value, closed);
    previous = { time, value };
    isClosed = time >= end;
    return !isClosed;
  });
  if (!isClosed) {
    rule.bucket = previous === null ? new Bucket(rule.grid) : replay.bucket;
    rule.lacksNewest = replay.lacksNewest;
  }
  const deleted = destination.delete(start, minus(end, 1));
  for (const { time, value } of results) putResult(destination, time, value);
  if (deleted > 0 || results.length > 0) destination.save();
}
