/**
 * SUNION key [key ...]
 *
 * Reply: the members of all sets.
 * https://redis.io/docs/latest/commands/sunion/
 * @module
 */
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { writeResult } from "./combined.ts";
import { union } from "./operations.ts";

export const sunion = defineCommand<Buffer[]>({
  name: "sunion",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: -1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "set",
  since: "1.0.0",
  summary: "Lists the members that are in any of the given sets",
  complexity: "O(members of all sets)",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  run: (context, keys, reply) => writeResult(context, keys, union, reply),
});
