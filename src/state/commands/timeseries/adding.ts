/**
 * What the commands that add samples have in common: their syntax, IGNORE, and the policies for a
 * sample whose time is taken.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { Args } from "../args.ts";
import type { CommandDefinition } from "../command.ts";
import { appendSample, replaceSample } from "./compaction.ts";
import type { Policy } from "./head.ts";
import { preloadLinked } from "./links.ts";
import { addsLabels, doubleAt, newHead } from "./options.ts";
import { Series } from "./series.ts";
import { integerAt, seriesError, type Time } from "./time.ts";

const duplicate =
  "Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or " +
  "either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM";

export const notASeries = (): Error => seriesError("the key is not a TSDB key");

/** The time of a sample, where `*` stands for that of the log entry. */
export function sampleTimeAt(db: Database, args: Args, n: number): Time {
  if (n < args.count && args.is(n, "*")) return db.nowMs;
  const time = integerAt(args, n);
  if (time === null) throw seriesError("invalid timestamp");
  if (time < 0) throw seriesError("invalid timestamp, must be a nonnegative integer");
  return time;
}

export function sampleValueAt(args: Args, n: number): number {
  const value = doubleAt(args, n);
  if (value !== null && Number.isFinite(value)) return value;
  if (/^[-+]?nan$/i.test(args.beginning(n, 5))) return Number.NaN;
  throw seriesError("invalid value");
}

/** @returns null if the key does not exist. @throws CommandError if it has another type. */
export function openForAdding(db: Database, key: Buffer): Series | null {
  const series = Series.find(db, key);
  if (series === null && db.typeOf(key) !== null) throw notASeries();
  return series;
}

/** Runs `add` on the series at the first key. If it is new, it has the options from `first` on. */
export function creating(db: Database, args: Args, first: number, add: (to: Series) => Time): Time {
  const key = args.bytes(0);
  const existing = openForAdding(db, key);
  if (existing !== null) return add(existing);
  const series = Series.create(db, key, newHead(args, first));
  const time = add(series);
  series.announce();
  return time;
}

function resolve(policy: Policy, old: number, value: number): number {
  const hasNaN = Number.isNaN(old) || Number.isNaN(value);
  if (policy === "last") return Number.isNaN(value) ? old : value;
  if (policy === "first") return Number.isNaN(old) ? value : old;
  if (policy === "block" || hasNaN) throw seriesError(duplicate);
  return policy === "sum" ? old + value : Math[policy](old, value);
}

/**
 * @param override - Replaces the series' policy for duplicates.
 * @returns the time of the sample, or that of the newest one if IGNORE has dropped it.
 * @throws CommandError before any change.
 */
export function addSample(
  series: Series,
  time: Time,
  value: number,
  override: Policy | null,
): Time {
  const { head } = series;
  const { newest } = head;
  const policy = override ?? head.policy ?? "block";
  if (newest !== null && policy === "last" && head.ignores(time, value)) return newest.time;
  if (newest === null || time > newest.time) appendSample(series, time, value);
  else {
    if (time < series.cutoff) throw seriesError("Timestamp is older than retention");
    const old = time === newest.time ? newest : series.first(time, time);
    replaceSample(series, time, old === null ? value : resolve(policy, old.value, value));
  }
  return time;
}

/** The parts of a definition that TS.ADD, TS.INCRBY and TS.DECRBY share. */
export const adding = {
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  group: "timeseries",
  since: "1.0.0",
  complexity: "O(log N), plus the samples of a bucket for each rule if the sample is late",
  parse: (args) => args,
  addsLabels,
  preload: { keys: ({ db }, args, needs) => preloadLinked(db, args.bytes(0), needs) },
} as const satisfies Partial<CommandDefinition<Args>>;
