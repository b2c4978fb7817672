/**
 * TS.RANGE key from to [LATEST] [FILTER_BY_TS time ...] [FILTER_BY_VALUE min max] [COUNT count]
 *   [[ALIGN align] AGGREGATION aggregators duration [BUCKETTIMESTAMP which] [EMPTY]]
 * TS.REVRANGE has the same arguments.
 *
 * Reply: the samples or the buckets, each as its time and its values.
 * https://redis.io/docs/latest/commands/ts.range/
 * @module
 */
import { type CommandSpec, defineCommand } from "../command.ts";
import { keywordsIn, parseRange, rangeSyntax } from "./range-options.ts";
import { rangeOf } from "./ranges.ts";
import { Series } from "./series.ts";

function define(name: string, since: string, isReverse: boolean): CommandSpec {
  const order = isReverse ? "newest" : "oldest";
  return defineCommand({
    name,
    code: 0,
    arity: -4,
    flags: ["readonly"],
    keys: { first: 1, last: 1, step: 1 },
    group: "timeseries",
    since,
    summary: `Reads or aggregates the samples between two times, ${order} first`,
    complexity: "O(log N + samples in the range)",
    arguments: `key@0 ${rangeSyntax}`,
    parse: (args) => args,
    run({ db }, args, reply) {
      const series = Series.require(db, args.bytes(0));
      const query = parseRange(args, 1, keywordsIn(args, 3), isReverse);
      rangeOf(series, query).reply(reply, query);
    },
  });
}

export const range = define("ts.range", "1.0.0", false);
export const revrange = define("ts.revrange", "1.4.0", true);
