/**
 * MSETNX key value [key value ...]
 *
 * Reply: 1 if all keys were set; 0 if any key exists, in which case none is set.
 * https://redis.io/docs/latest/commands/msetnx/
 * @module
 */
import { defineCommand } from "../command.ts";
import { pairsOf, setPairs } from "../key-args.ts";

export const msetnx = defineCommand<Buffer[]>({
  name: "msetnx",
  code: 0x0210,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 2 },
  cost: { changes: "replaces" },
  keySpecs: [{ flags: "OW insert" }],
  group: "string",
  since: "1.0.1",
  summary: "Writes several strings, or none if one of the keys exists",
  complexity: "O(1) per key",
  arguments: "data*{key@0 value}",
  parse: (args) => pairsOf(args, "msetnx"),
  // Only the first key is checked, because no budget limits this lookup.
  changesNothing: ({ db }, [key]) => db.exists(key),
  run({ db }, pairs, reply) {
    for (let i = 0; i < pairs.length; i += 2) {
      if (!db.exists(pairs[i])) continue;
      reply.integer(0);
      return;
    }
    setPairs(db, pairs);
    reply.integer(1);
  },
});
