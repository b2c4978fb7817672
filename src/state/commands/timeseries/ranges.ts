/**
 * Computes a range of one series: selects its samples, and aggregates them into buckets. Results
 * are always computed from the oldest to the newest, so both directions give the same numbers. A
 * reverse range with a COUNT first walks backwards, only to find out where to begin.
 * @module
 */
import { type Aggregator, Bucket } from "./bucket.ts";
import { openSampleOf } from "./links.ts";
import type { Aggregation, RangeQuery } from "./range-options.ts";
import { Results } from "./results.ts";
import type { Sample, SampleVisitor } from "./samples.ts";
import type { Series } from "./series.ts";
import { bucketStart, earlier, later, minus, plus, type Time, timeMax, timeOf } from "./time.ts";

/** The cost of opening a bucket and computing its results. */
const bucketUnits = 30;

/** The samples that a query can see: those within the retention, and the one that LATEST adds. */
class Visible {
  readonly series: Series;
  private readonly query: RangeQuery;
  private readonly cutoff: Time;
  private readonly open: Sample | null;
  /** The open bucket replaces a stored sample with the same time. */
  private readonly storedEnd: Time;

  constructor(series: Series, query: RangeQuery) {
    this.series = series;
    this.query = query;
    this.cutoff = series.cutoff;
    this.open = query.isLatest ? openSampleOf(series) : null;
    this.storedEnd = this.open === null ? timeMax : minus(this.open.time, 1);
  }

  private walk(from: Time, to: Time, isReverse: boolean, visitor: SampleVisitor): void {
    const { open, series } = this;
    const first = later(from, this.cutoff);
    const last = earlier(to, this.storedEnd);
    const hasOpen = open !== null && open.time >= from && open.time <= to;
    if (!hasOpen) series[isReverse ? "walkBack" : "walk"](first, last, visitor);
    else if (isReverse) {
      if (visitor(open.time, open.value) !== false) series.walkBack(first, last, visitor);
    } else {
      let goesOn = true;
      series.walk(first, last, (time, value) => {
        goesOn = visitor(time, value) !== false;
        return goesOn;
      });
      if (goesOn) visitor(open.time, open.value);
    }
  }

  /** Visits the samples in [from, to] that pass the filters of the query. */
  select(from: Time, to: Time, isReverse: boolean, visitor: SampleVisitor): void {
    const { times, values } = this.query;
    const filtered: SampleVisitor =
      values === null
        ? visitor
        : (time, value) => !(value >= values[0] && value <= values[1]) || visitor(time, value);
    if (times === null) {
      this.walk(from, to, isReverse, filtered);
      return;
    }
    let goesOn = true;
    this.series.db.budget.pay(times.length);
    for (const one of isReverse ? times.toReversed() : times) {
      if (!goesOn) return;
      if (one < from || one > to) continue;
      this.series.db.budget.pay(bucketUnits);
      this.walk(one, one, false, (time, value) => {
        goesOn = filtered(time, value) !== false;
      });
    }
  }

  /** The first sample in [from, to], or with `isReverse` the last one, whatever the filters are. */
  nearest(from: Time, to: Time, isReverse: boolean, skipsNaN: boolean): Sample | null {
    let found: Sample | null = null;
    this.walk(from, to, isReverse, (time, value) => {
      if (!skipsNaN || !Number.isNaN(value)) found = { time, value };
      return found === null;
    });
    return found;
  }
}

/** The times of the oldest and the newest sample that the results may include. */
interface Span {
  readonly from: Time;
  readonly to: Time;
}

/** Narrows a reverse range to the part that gives its first `count` results. */
function newestPart(visible: Visible, { count, aggregation }: RangeQuery, span: Span): Span {
  if (aggregation?.showsEmpty) {
    const { grid } = aggregation;
    const reach = timeOf(BigInt(count - 1) * BigInt(grid.duration));
    return { from: later(span.from, minus(bucketStart(grid, span.to), reach)), to: span.to };
  }
  const names = aggregation?.aggregators ?? [];
  const countsNaN =
    aggregation === null || names.includes("countnan") || names.includes("countall");
  const countsNumbers = aggregation === null || names.some((name) => name !== "countnan");
  let left = count;
  let start: Time = Number.POSITIVE_INFINITY;
  visible.select(span.from, span.to, true, (time, value) => {
    if (time >= start || !(Number.isNaN(value) ? countsNaN : countsNumbers)) return true;
    start = aggregation === null ? time : bucketStart(aggregation.grid, time);
    return --left > 0;
  });
  return left > 0 ? span : { from: later(span.from, start), to: span.to };
}

class Aggregates {
  readonly results: Results;
  private readonly visible: Visible;
  private readonly query: RangeQuery;
  private readonly aggregation: Aggregation;
  private readonly bucket: Bucket;
  private readonly countMax: number;
  private readonly isWeighted: boolean;
  /** For `twa`: the number after the current bucket. Null if there is none. */
  private next: Sample | null = { time: -1, value: 0 };

  constructor(visible: Visible, query: RangeQuery, aggregation: Aggregation, countMax: number) {
    this.visible = visible;
    this.query = query;
    this.aggregation = aggregation;
    this.countMax = countMax;
    this.results = new Results(visible.series.db.budget, aggregation.aggregators.length);
    this.bucket = new Bucket(aggregation.grid, query.from, query.to);
    this.isWeighted = aggregation.aggregators.includes("twa");
  }

  compute({ from, to }: Span): void {
    const { visible, bucket, aggregation } = this;
    const { grid, showsEmpty, aggregators } = aggregation;
    if (showsEmpty) {
      // An absurd number of buckets is refused before any work.
      const buckets = Number(minus(to, bucketStart(grid, from))) / Number(grid.duration);
      this.results.reserve(Math.min(Math.floor(buckets) + 1, this.countMax));
    }
    if (this.isWeighted || (showsEmpty && aggregators.includes("last"))) {
      const before = this.numberBefore(from);
      if (before !== null) bucket.follow(before.time, before.value);
    }
    bucket.open(from);
    visible.select(from, to, false, (time, value) => {
      if (time >= bucket.end && !this.advance(time, value)) return false;
      bucket.add(time, value);
      return true;
    });
    if (showsEmpty) this.advance(to, Number.NaN);
    if (this.results.length < this.countMax) this.report();
  }

  /** The filters apply only within the range. */
  private numberBefore(time: Time): Sample | null {
    const { visible, query } = this;
    let found: Sample | null = null;
    visible.select(query.from, minus(time, 1), true, (at, value) => {
      if (!Number.isNaN(value)) found = { time: at, value };
      return found === null;
    });
    return found ?? visible.nearest(0, minus(query.from, 1), true, true);
  }

  private numberFrom(time: Time): Sample | null {
    const { visible, query } = this;
    let found: Sample | null = null;
    visible.select(time, query.to, false, (at, value) => {
      if (!Number.isNaN(value)) found = { time: at, value };
      return found === null;
    });
    return found ?? visible.nearest(plus(query.to, 1), timeMax, false, true);
  }

  /** Reports the buckets before that of a sample. @returns false if no more are wanted. */
  private advance(time: Time, value: number): boolean {
    const { bucket, results, countMax } = this;
    if (this.isWeighted && !Number.isNaN(value)) this.next = { time, value };
    while (time >= bucket.end && results.length < countMax) {
      this.report();
      bucket.open(this.aggregation.showsEmpty ? bucket.end : time);
    }
    return results.length < countMax;
  }

  private report(): void {
    const { bucket, results } = this;
    const { aggregators, offset, showsEmpty } = this.aggregation;
    this.visible.series.db.budget.pay(bucketUnits);
    if (!showsEmpty && !aggregators.some((name) => bucket.hasResult(name))) return;
    if (this.isWeighted && this.next !== null && this.next.time < bucket.end)
      this.next = this.numberFrom(bucket.end);
    results.addTime(earlier(later(plus(bucket.start, offset), 0), timeMax));
    for (const name of aggregators)
      results.addValue(bucket.result(this.asVisited(name), this.next?.time, this.next?.value));
  }

  /** In Redis, `first` and `last` follow the direction of the range. */
  private asVisited(name: Aggregator): Aggregator {
    if (!this.query.isReverse || this.bucket.count === 0) return name;
    return name === "first" ? "last" : name === "last" ? "first" : name;
  }
}

/** The times between which EMPTY reports buckets: none lie beyond the ends of the series. */
function occupiedPart(visible: Visible, { from, to }: Span): Span {
  const oldest = visible.nearest(0, timeMax, false, false);
  const newest = visible.nearest(0, timeMax, true, false);
  return { from: later(from, oldest?.time ?? 0), to: earlier(to, newest?.time ?? -1) };
}

/**
 * @returns the results in ascending order. `Results.reply` applies the direction and the COUNT.
 * @throws OverBudget
 */
export function rangeOf(series: Series, query: RangeQuery): Results {
  const { aggregation, count, isReverse } = query;
  const visible = new Visible(series, query);
  let span: Span = aggregation?.showsEmpty ? occupiedPart(visible, query) : query;
  if (isReverse && count < Number.POSITIVE_INFINITY) span = newestPart(visible, query, span);
  const countMax = isReverse ? Number.POSITIVE_INFINITY : count;
  if (aggregation !== null) {
    const aggregates = new Aggregates(visible, query, aggregation, countMax);
    if (span.from <= span.to) aggregates.compute(span);
    return aggregates.results;
  }
  const results = new Results(series.db.budget, 1);
  let left = countMax;
  visible.select(span.from, span.to, false, (time, value) => {
    results.addTime(time);
    results.addValue(value);
    return --left > 0;
  });
  return results;
}
