/**
 * UNLINK key [key ...]
 *
 * Reply: the number of deleted keys.
 * https://redis.io/docs/latest/commands/unlink/
 * @module
 */
import { defineCommand } from "../command.ts";
import { eachKey, keysFrom } from "../key-args.ts";

export const unlink = defineCommand<Buffer[]>({
  name: "unlink",
  code: 0x0102,
  arity: -2,
  flags: ["write", "fast"],
  frees: true,
  keys: { first: 1, last: -1, step: 1 },
  cost: { changes: "replaces" },
  keySpecs: [{ flags: "RM delete" }],
  tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
  group: "generic",
  since: "4.0.0",
  summary: "Works like DEL",
  complexity: "O(1) per key",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  preload: {
    keys({ db }, keys, needs) {
      eachKey(db, keys, (key) => needs.deletes(db, key));
    },
  },
  run({ db }, keys, reply) {
    let deleted = 0;
    eachKey(db, keys, (key) => {
      if (!db.delete(key)) return;
      db.notify("g", "del", key);
      deleted++;
    });
    reply.integer(deleted);
  },
});
