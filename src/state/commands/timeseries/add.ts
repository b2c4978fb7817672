/**
 * TS.ADD key timestamp value [ON_DUPLICATE policy] [the options of TS.CREATE]
 *
 * Reply: the time of the sample. The options of TS.CREATE count only if the series is new.
 * https://redis.io/docs/latest/commands/ts.add/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { adding, addSample, creating, sampleTimeAt, sampleValueAt } from "./adding.ts";
import { optionSyntax, parsePolicy } from "./options.ts";

const firstOption = 3;

export const add = defineCommand<Args>({
  ...adding,
  name: "ts.add",
  code: 0x1103,
  arity: -4,
  keySpecs: [{ flags: "RW insert" }],
  summary: "Adds a sample to a time series, which it creates if necessary",
  arguments: `key@0 timestamp value:double ${Object.values(optionSyntax).join(" ")}`,
  run({ db }, args, reply) {
    try {
      const value = sampleValueAt(args, 2);
      const time = sampleTimeAt(db, args, 1);
      const policy = parsePolicy(args, firstOption, "on_duplicate");
      reply.integer(creating(db, args, firstOption, (to) => addSample(to, time, value, policy)));
    } finally {
      // Redis also reports a sample that it refuses.
      db.notify("d", "ts.add", args.bytes(0));
    }
  },
});
