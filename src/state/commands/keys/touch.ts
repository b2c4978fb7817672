/**
 * TOUCH key [key ...]
 *
 * Reply: the number of existing keys. Updates their last access on this node.
 * https://redis.io/docs/latest/commands/touch/
 * @module
 */
import { defineCommand } from "../command.ts";
import { eachKey, keysFrom } from "../key-args.ts";

export const touch = defineCommand<Buffer[]>({
  name: "touch",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
  touches: "always",
  group: "generic",
  since: "3.2.1",
  summary: "Marks keys as just used on this node",
  complexity: "O(1) per key",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  run({ db }, keys, reply) {
    let touched = 0;
    eachKey(db, keys, (key) => {
      if (db.exists(key)) touched++;
    });
    reply.integer(touched);
  },
});
