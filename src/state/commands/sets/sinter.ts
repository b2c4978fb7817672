/**
 * SINTER key [key ...]
 *
 * Reply: the members that are in all sets.
 * https://redis.io/docs/latest/commands/sinter/
 * @module
 */
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { writeResult } from "./combined.ts";
import { intersection } from "./operations.ts";

export const sinter = defineCommand<Buffer[]>({
  name: "sinter",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: -1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "set",
  since: "1.0.0",
  summary: "Lists the members that are in all of the given sets",
  complexity: "O(keys * log N) per member of the smallest set",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  run: (context, keys, reply) => writeResult(context, keys, intersection, reply),
});
