/**
 * TS.GET key [LATEST]
 *
 * Reply: the time and the value of the newest sample, or an empty array.
 * https://redis.io/docs/latest/commands/ts.get/
 * @module
 */
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import { openSampleOf } from "./links.ts";
import { replySample } from "./results.ts";
import type { Sample } from "./samples.ts";
import { Series } from "./series.ts";
import { seriesError } from "./time.ts";

export const newestOf = (series: Series, isLatest: boolean): Sample | null =>
  (isLatest ? openSampleOf(series) : null) ?? series.head.newest;

export const get = defineCommand({
  name: "ts.get",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "timeseries",
  since: "1.0.0",
  summary: "Reads the newest sample of a time series",
  complexity: "O(1)",
  arguments: "key@0 latest=?",
  parse(args) {
    if (args.count > 2) throw wrongArity("ts.get");
    if (args.count === 2 && !args.is(1, "latest")) throw seriesError("wrong 3rd argument");
    return { key: args.bytes(0), isLatest: args.count === 2 };
  },
  run({ db }, { key, isLatest }, reply) {
    replySample(reply, newestOf(Series.require(db, key), isLatest));
  },
});
