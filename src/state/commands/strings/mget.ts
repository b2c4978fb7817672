/**
 * MGET key [key ...]
 *
 * Reply: an array of the values; nil for keys that are absent or hold another type.
 * https://redis.io/docs/latest/commands/mget/
 * @module
 */

import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { eachKey, keysFrom } from "../key-args.ts";

export const mget = defineCommand<Args>({
  name: "mget",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: -1, step: 1 },
  tips: ["request_policy:multi_shard"],
  group: "string",
  since: "1.0.0",
  summary: "Reads several strings",
  complexity: "O(1) per key",
  arguments: "key@0*",
  parse: (args) => args,
  run({ keyspace, db }, args, reply) {
    // Only a client's reply can be retracted. A script must also pay the same on every replica.
    if (reply.retract !== undefined && db.replyWithStrings?.(reply, args) === true) return;
    const keys = keysFrom(args, 0);
    const strings: boolean[] = [];
    // Read all keys first, because an error cannot be reported once the array has started.
    eachKey(db, keys, (key) => strings.push(db.typeOf(key) === "string"));
    // `typeOf` has already counted the lookups.
    keyspace.execution.ignoreLookups();
    reply.array(keys.length);
    for (let n = 0; n < keys.length; n++)
      if (strings[n]) db.replyWithString(reply, keys[n], 0, keys[n].length);
      else reply.nil();
  },
});
