/**
 * TS.DEL key from to
 *
 * Reply: the number of deleted samples. The destinations of the rules are corrected.
 * https://redis.io/docs/latest/commands/ts.del/
 * @module
 */
import { defineCommand } from "../command.ts";
import { deleteSamples } from "./compaction.ts";
import { preloadLinked, rulesOf } from "./links.ts";
import { parseInterval } from "./range-options.ts";
import { Series } from "./series.ts";
import { bucketStart, later, seriesError, type Time } from "./time.ts";

interface Parsed {
  readonly key: Buffer;
  readonly from: Time;
  readonly to: Time;
}

export const del = defineCommand<Parsed>({
  name: "ts.del",
  code: 0x1107,
  arity: 4,
  flags: ["write"],
  frees: true,
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  cost: { ranges: true },
  group: "timeseries",
  since: "1.6.0",
  summary: "Deletes the samples between two times",
  complexity: "O(deleted samples), plus the samples of two buckets for each rule",
  arguments: "key@0 from-timestamp to-timestamp",
  parse: (args) => ({ key: args.bytes(0), ...parseInterval(args, 1) }),
  preload: { keys: ({ db }, { key }, needs) => preloadLinked(db, key, needs) },
  run({ db }, { key, from, to }, reply) {
    const series = Series.require(db, key);
    const { cutoff } = series;
    if (
      cutoff > 0 &&
      rulesOf(series).some(({ grid }) => later(bucketStart(grid, from), 0) < cutoff)
    )
      throw seriesError(
        "When a series has compactions, deleting samples or compaction buckets beyond the series " +
          "retention period is not possible",
      );
    reply.integer(deleteSamples(series, from, to));
    db.notify("d", "ts.del", key);
  },
});
