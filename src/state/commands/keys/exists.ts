/**
 * EXISTS key [key ...]
 *
 * Reply: the number of existing keys. A repeated key counts each time.
 * https://redis.io/docs/latest/commands/exists/
 * @module
 */
import { defineCommand } from "../command.ts";
import { eachKey, keysFrom } from "../key-args.ts";

export const exists = defineCommand<Buffer[]>({
  name: "exists",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
  group: "generic",
  since: "1.0.0",
  summary: "Counts how many of the given keys exist",
  complexity: "O(1) per key",
  arguments: "key@0*",
  touches: false,
  parse: (args) => keysFrom(args, 0),
  run({ db }, keys, reply) {
    let present = 0;
    eachKey(db, keys, (key) => {
      if (db.exists(key)) present++;
    });
    reply.integer(present);
  },
});
