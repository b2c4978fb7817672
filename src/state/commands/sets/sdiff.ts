/**
 * SDIFF key [key ...]
 *
 * Reply: the members of the first set that are in no other set.
 * https://redis.io/docs/latest/commands/sdiff/
 * @module
 */
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { writeResult } from "./combined.ts";
import { difference } from "./operations.ts";

export const sdiff = defineCommand<Buffer[]>({
  name: "sdiff",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: -1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "set",
  since: "1.0.0",
  summary: "Lists the members that are only in the first set",
  complexity: "O(keys * log N) per member of the first set",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  run: (context, keys, reply) => writeResult(context, keys, difference, reply),
});
