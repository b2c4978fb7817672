/**
 * SINTER key [key ...]
 *
 * Reply: the members that are in all sets. Complexity: O(members of the smallest set * keys).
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
  summary: "Intersect multiple sets",
  complexity:
    "O(N*M) worst case where N is the cardinality of the smallest set and M is the number of sets.",
  parse: (args) => keysFrom(args, 0),
  run: (context, keys, reply) => writeResult(context, keys, intersection, reply),
});
