/**
 * TS.MADD key timestamp value [key timestamp value ...]
 *
 * Reply: for each sample, its time or an error. It does not create series.
 * https://redis.io/docs/latest/commands/ts.madd/
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import { OverBudget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import { addSample, notASeries, openForAdding, sampleTimeAt, sampleValueAt } from "./adding.ts";
import { preloadLinked } from "./links.ts";
import { sampleBytes } from "./samples.ts";
import { seriesPrice } from "./series.ts";
import type { Time } from "./time.ts";

const step = 3;
/** A longer command has a dry run, so that it is refused as a whole if it exceeds a limit. */
const directSamplesMax = 64;

function addAt(db: Database, args: Args, at: number): Time | CommandError {
  try {
    // A sample that is refused has still paid for opening its series.
    db.budget.check();
    const value = sampleValueAt(args, at + 2);
    const time = sampleTimeAt(db, args, at + 1);
    const series = openForAdding(db, args.bytes(at));
    if (series === null) throw notASeries();
    return addSample(series, time, value, null);
  } catch (error) {
    if (error instanceof CommandError) return error;
    throw error;
  }
}

export const madd = defineCommand<Args>({
  name: "ts.madd",
  code: 0x1104,
  arity: -4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step },
  keySpecs: [{ flags: "RW insert" }],
  group: "timeseries",
  since: "1.0.0",
  summary: "Adds samples to one or more time series",
  complexity: "That of TS.ADD for each sample",
  arguments: "samples*{key@0 timestamp value:double}",
  parse(args) {
    if (args.count % step !== 0) throw wrongArity("ts.madd");
    return args;
  },
  preload: {
    keys({ db }, args, needs) {
      for (let at = 0; at < args.count; at += step)
        if (at === 0 || !args.bytes(at).equals(args.bytes(at - step)))
          preloadLinked(db, args.bytes(at), needs);
      if (args.count > step * directSamplesMax) needs.requestDryRun();
    },
  },
  run({ db }, args, reply) {
    const count = args.count / step;
    db.budget.need(count * (price.key + seriesPrice.head), count * sampleBytes);
    reply.array(count);
    let exceeded: OverBudget | null = null;
    for (let at = 0; at < args.count; at += step) {
      const outcome: Time | CommandError = exceeded ?? addAt(db, args, at);
      if (outcome instanceof OverBudget) exceeded = outcome;
      if (outcome instanceof CommandError) reply.error(outcome.message);
      else reply.integer(outcome);
    }
    for (let at = 0; at < args.count; at += step) db.notify("d", "ts.add", args.bytes(at));
  },
});
