/**
 * TS.CREATERULE source destination AGGREGATION aggregator duration [alignment]
 *
 * Reply: OK. A series is never both a source and a destination, so rules cannot form a cycle.
 * https://redis.io/docs/latest/commands/ts.createrule/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import type { Aggregator } from "./bucket.ts";
import { preloadLinked, rulesOf, saveAll, sourceOf } from "./links.ts";
import { aggregatorSyntax, parseAggregation } from "./range-options.ts";
import { Rule } from "./rule.ts";
import { Series } from "./series.ts";
import { type Grid, parseTime, seriesError } from "./time.ts";

interface Parsed {
  readonly from: Buffer;
  readonly to: Buffer;
  readonly aggregator: Aggregator;
  readonly grid: Grid;
}

function parse(args: Args): Parsed {
  if (args.count > 6 || !args.is(2, "aggregation")) throw wrongArity("ts.createrule");
  const { aggregators, duration } = parseAggregation(args, 3);
  if (aggregators.length > 1) throw seriesError("CREATERULE requires exactly one aggregation type");
  const alignment = args.count > 5 ? parseTime(args, 5, "Couldn't parse alignTimestamp") : 0;
  const [from, to] = args.list(0, 2);
  if (from.equals(to)) throw seriesError("the source key and destination key should be different");
  return { from, to, aggregator: aggregators[0], grid: { duration, alignment } };
}

export const createrule = defineCommand<Parsed>({
  name: "ts.createrule",
  code: 0x1108,
  arity: -6,
  flags: ["write", "fast"],
  keys: { first: 1, last: 2, step: 1 },
  group: "timeseries",
  since: "1.0.0",
  summary: "Makes a time series write an aggregate of each bucket to another one",
  complexity: "O(rules)",
  arguments:
    `source@0 destination@0 aggregator=AGGREGATION${aggregatorSyntax} bucket-duration:integer ` +
    "align-timestamp:integer?",
  parse,
  preload: {
    keys({ db }, { from, to }, needs) {
      preloadLinked(db, from, needs);
      preloadLinked(db, to, needs);
    },
  },
  run({ db }, { from, to, aggregator, grid }, reply) {
    const source = Series.require(db, from);
    if (sourceOf(source) !== null) throw seriesError("the source key already has a source rule");
    const destination = Series.require(db, to);
    if (rulesOf(destination).length > 0)
      throw seriesError("the destination key already has a dst rule");
    if (sourceOf(destination) !== null)
      throw seriesError("the destination key already has a src rule");
    const rules = rulesOf(source);
    source.head.unlinkAll();
    source.head.rules = [...rules, new Rule(to, aggregator, grid)];
    destination.head.unlinkAll();
    destination.head.source = from;
    saveAll(db, [source, destination]);
    db.mark("links", from);
    db.notify("d", "ts.createrule:src", from);
    db.notify("d", "ts.createrule:dest", to);
    reply.ok();
  },
});
