/**
 * ZDIFF numkeys key [key ...] [WITHSCORES]
 *
 * Reply: the members of the first input that no other input has.
 * https://redis.io/docs/latest/commands/zdiff/
 * @module
 */
import { defineCommand } from "../command.ts";
import { differenceOf, writeRows } from "./combining.ts";
import { type InputCall, parseInputs, readInputs } from "./inputs.ts";

export const zdiff = defineCommand<InputCall>({
  name: "zdiff",
  code: 0,
  arity: -3,
  flags: ["readonly", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { countAt: 1 } }],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Lists the members that only the first input has",
  complexity: "O(keys * log N) per member of the first input",
  arguments: "numkeys:integer key@0* withscores=?",
  parse: (args) => parseInputs(args, 0, "zdiff"),
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: false, withScores: true });
    writeRows(differenceOf(inputs), inputs.withScores, reply);
  },
});
