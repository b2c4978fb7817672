/**
 * ZINTERCARD numkeys key [key ...] [LIMIT limit]
 *
 * Reply: the number of members that all inputs have, at most limit; 0 means no limit.
 * https://redis.io/docs/latest/commands/zintercard/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { intersectionSize } from "./combining.ts";
import { type InputCall, openInputs, parseInputs } from "./inputs.ts";

const negative = "ERR LIMIT can't be negative";

function parseLimit(args: Args, from: number): number {
  let limit = 0;
  for (let at = from; at < args.count; at += 2) {
    if (at + 1 >= args.count || !args.is(at, "limit")) throw syntaxError();
    limit = args.long(at + 1, negative);
    if (limit < 0) throw new CommandError(negative);
  }
  return limit;
}

export const zintercard = defineCommand<InputCall>({
  name: "zintercard",
  code: 0,
  arity: -3,
  flags: ["readonly", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { countAt: 1 } }],
  group: "sorted-set",
  since: "7.0.0",
  summary: "Counts the result of ZINTER, up to a limit",
  complexity: "O(keys * log N) per member of the smallest input",
  arguments: "numkeys:integer key@0* limit:integer=?",
  parse: (args) => parseInputs(args, 0, "zintercard"),
  run(context, { keys, args, optionsAt }, reply) {
    const elements = openInputs(context, keys);
    reply.integer(intersectionSize(elements, parseLimit(args, optionsAt)));
  },
});
