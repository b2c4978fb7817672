/**
 * The syntax that the commands for ranges share. As in Redis, unknown words are ignored.
 * @module
 */
import type { Args } from "../args.ts";
import { type Aggregator, aggregators } from "./bucket.ts";
import { doubleAt } from "./options.ts";
import { type Grid, integerAt, parseTime, seriesError, type Time, timeMax } from "./time.ts";

/** In the notation of syntax.ts. */
export const aggregatorSyntax = `{${aggregators.map((name) => `'${name}'=`).join("|")}}`;
export const rangeSyntax =
  "from-timestamp to-timestamp latest=? timestamp:integer='FILTER_BY_TS'?* " +
  "values='FILTER_BY_VALUE'?{min:double max:double} count:integer=COUNT? " +
  "aggregation?{align=ALIGN? aggregators=AGGREGATION bucket-duration:integer " +
  "bucket-timestamp=BUCKETTIMESTAMP? empty=?}";

/** Bounds the width of a reply. Each aggregator may be repeated. */
const aggregatorsMax = 16;

export interface Aggregation {
  readonly aggregators: readonly Aggregator[];
  readonly grid: Grid;
  /** The reported time of a bucket is its start plus this. */
  readonly offset: Time;
  readonly showsEmpty: boolean;
}

export interface RangeQuery {
  readonly from: Time;
  readonly to: Time;
  readonly isReverse: boolean;
  readonly isLatest: boolean;
  /** FILTER_BY_TS, in ascending order. */
  readonly times: readonly Time[] | null;
  /** FILTER_BY_VALUE. */
  readonly values: readonly [min: number, max: number] | null;
  readonly count: number;
  readonly aggregation: Aggregation | null;
}

export function parseInterval(args: Args, at: number): { from: Time; to: Time } {
  return {
    from: args.is(at, "-") ? 0 : parseTime(args, at, "wrong fromTimestamp"),
    to: args.is(at + 1, "+") ? timeMax : parseTime(args, at + 1, "wrong toTimestamp"),
  };
}

export const aggregatorNamed = (name: string): Aggregator | undefined =>
  aggregators.find((known) => known === name.toLowerCase());

/** Reads the two arguments after AGGREGATION. */
export function parseAggregation(args: Args, at: number) {
  const duration = integerAt(args, at + 1);
  if (duration === null) throw seriesError("Couldn't parse AGGREGATION");
  const names = args.beginning(at, 1024).split(",");
  const chosen = names.flatMap((name) => aggregatorNamed(name) ?? []);
  if (chosen.length < names.length) throw seriesError("Unknown aggregation type");
  if (chosen.length > aggregatorsMax)
    throw seriesError(`a query may have at most ${aggregatorsMax} aggregation types`);
  if (duration <= 0) throw seriesError("bucketDuration must be greater than zero");
  return { aggregators: chosen, duration };
}

const rangeKeywords = [
  ...["latest", "filter_by_ts", "filter_by_value", "count"],
  ...["align", "aggregation", "buckettimestamp", "empty"],
];

/** The argument in lower case, if it is short enough for a keyword. Empty after the last one. */
export const wordAt = (args: Args, at: number): string =>
  at < args.count ? args.beginning(at, 20).toLowerCase() : "";

export const isRangeKeyword = (word: string): boolean => rangeKeywords.includes(word);

/** The position after the first occurrence of each keyword in [first, end). */
export function keywordsIn(args: Args, first: number, end = args.count): Map<string, number> {
  const found = new Map<string, number>();
  for (let at = first; at < end; at++) {
    const word = wordAt(args, at);
    if (isRangeKeyword(word)) found.getOrInsert(word, at + 1);
    // The aggregator `count` is no keyword.
    if (word === "aggregation") at++;
  }
  return found;
}

function parseTimes(args: Args, first: number): Time[] {
  const times = new Set<Time>();
  for (let at = first, time = integerAt(args, at); time !== null; time = integerAt(args, ++at))
    times.add(time);
  if (times.size === 0) throw seriesError("FILTER_BY_TS one or more arguments are missing");
  return [...times].sort((one, other) => (one < other ? -1 : 1));
}

function parseValues(args: Args, at: number): [number, number] {
  if (at + 1 >= args.count) throw seriesError("FILTER_BY_VALUE one or more arguments are missing");
  const min = doubleAt(args, at);
  const max = doubleAt(args, at + 1);
  if (min === null) throw seriesError("Couldn't parse MIN");
  if (max === null) throw seriesError("Couldn't parse MAX");
  return [min, max];
}

function parseCount(args: Args, at: number): number {
  if (at >= args.count) throw seriesError("COUNT argument is missing");
  const count = integerAt(args, at);
  if (count === null) throw seriesError("Couldn't parse COUNT");
  if (count < 1) throw seriesError("Invalid COUNT value");
  return Number(count);
}

/** @param intervalAt - The position of the two times of the range. */
function parseAlignment(args: Args, at: number, intervalAt: number): Time {
  const word = wordAt(args, at);
  const isStart = word === "start" || word === "-";
  if (!isStart && word !== "end" && word !== "+")
    return parseTime(args, at, "unknown ALIGN parameter");
  const side = isStart ? "start" : "end";
  const problem = `${side} alignment can only be used with explicit ${side} timestamp`;
  return parseTime(args, intervalAt + (isStart ? 0 : 1), problem);
}

function parseOffset(word: string, duration: Time): Time {
  if (["-", "start", "low"].includes(word)) return 0;
  if (["+", "end", "high"].includes(word)) return duration;
  if (word !== "~" && word !== "mid") throw seriesError("unknown BUCKETTIMESTAMP parameter");
  return typeof duration === "number" ? Math.floor(duration / 2) : duration / 2n;
}

/**
 * @param intervalAt - The position of the two times.
 * @param keywords - See `keywordsIn`.
 */
export function parseRange(
  args: Args,
  intervalAt: number,
  keywords: ReadonlyMap<string, number>,
  isReverse: boolean,
): RangeQuery {
  const option = <Value>(keyword: string, parse: (args: Args, at: number) => Value) => {
    const at = keywords.get(keyword);
    return at === undefined ? null : parse(args, at);
  };
  const { from, to } = parseInterval(args, intervalAt);
  const count = option("count", parseCount) ?? Number.POSITIVE_INFINITY;
  const chosen = option("aggregation", parseAggregation);
  if (chosen === null && keywords.has("align"))
    throw seriesError("ALIGN parameter can only be used with AGGREGATION");
  const aggregation = chosen && {
    aggregators: chosen.aggregators,
    grid: {
      duration: chosen.duration,
      alignment: option("align", (_, at) => parseAlignment(args, at, intervalAt)) ?? 0,
    },
    offset: parseOffset(option("buckettimestamp", wordAt) ?? "start", chosen.duration),
    showsEmpty: keywords.has("empty"),
  };
  const values = option("filter_by_value", parseValues);
  const times = option("filter_by_ts", parseTimes);
  const isLatest = keywords.has("latest");
  return { from, to, isReverse, isLatest, times, values, count, aggregation };
}
