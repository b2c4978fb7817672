/**
 * HMGET key field [field ...]
 *
 * Reply: an array of the values; nil for fields that are absent.
 * https://redis.io/docs/latest/commands/hmget/
 * @module
 */
import { defineCommand } from "../command.ts";
import type { Fields } from "./fields.ts";

export const hmget = defineCommand<Fields>({
  name: "hmget",
  code: 0,
  arity: -3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { elements: { first: 1, step: 1 } },
  group: "hash",
  since: "2.0.0",
  summary: "Reads several fields of a hash",
  complexity: "O(log N) per field",
  arguments: "key@0 field*",
  parse: (args) => ({ key: args.bytes(0), args }),
  run({ db }, { key, args }, reply) {
    const hash = db.hash(key);
    reply.array(args.count - 1);
    for (let i = 1; i < args.count; i++) {
      const value = hash.get(args.bytes(i));
      if (value === null) reply.nil();
      else reply.bulk(value);
    }
  },
});
