/**
 * TS.INCRBY key addend [TIMESTAMP timestamp] [the options of TS.CREATE]
 * TS.DECRBY key subtrahend [TIMESTAMP timestamp] [the options of TS.CREATE]
 *
 * Reply: the time of the sample, whose value is the newest one plus or minus the argument.
 * https://redis.io/docs/latest/commands/ts.incrby/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { type CommandSpec, defineCommand } from "../command.ts";
import { adding, addSample, creating, sampleTimeAt } from "./adding.ts";
import { afterKeyword, doubleAt, optionSyntax } from "./options.ts";
import { seriesError } from "./time.ts";

const firstOption = 2;
const { onDuplicate: _, ...options } = optionSyntax;

function define(name: string, code: number, sign: 1 | -1, summary: string): CommandSpec<Args> {
  return defineCommand<Args>({
    ...adding,
    name,
    code,
    arity: -3,
    summary,
    arguments: `key@0 value:double timestamp=TIMESTAMP? ${Object.values(options).join(" ")}`,
    run({ db }, args, reply) {
      const difference = doubleAt(args, 1);
      if (difference === null || !Number.isFinite(difference))
        throw seriesError("invalid increase/decrease value");
      const at = afterKeyword(args, firstOption, "timestamp");
      const time = at < 0 ? db.nowMs : sampleTimeAt(db, args, at);
      const stored = creating(db, args, firstOption, (series) => {
        const newest = series.head.newest ?? { time, value: 0 };
        if (time < newest.time)
          throw new CommandError(
            "TSDB: timestamp must be equal to or higher than the maximum existing timestamp",
          );
        if (Number.isNaN(newest.value)) throw seriesError("cannot increment/decrement NaN value");
        return addSample(series, time, newest.value + sign * difference, "last");
      });
      reply.integer(stored);
      db.notify("g", name, args.bytes(0));
    },
  });
}

export const incrby = define("ts.incrby", 0x1105, 1, "Adds to the newest value of a time series");
export const decrby = define(
  "ts.decrby",
  0x1106,
  -1,
  "Subtracts from the newest value of a time series",
);
