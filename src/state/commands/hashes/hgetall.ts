/**
 * HGETALL key
 *
 * Reply: a map of all fields and their values. Complexity: O(fields).
 * https://redis.io/docs/latest/commands/hgetall/
 * @module
 */
import { defineCommand } from "../command.ts";
import { writePairs } from "./elements.ts";

export const hgetall = defineCommand<Buffer>({
  name: "hgetall",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "hash",
  since: "2.0.0",
  summary: "Get all the fields and values in a hash",
  complexity: "O(N) where N is the size of the hash.",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const hash = db.hash(key);
    reply.map(hash.length);
    writePairs(hash, 0, hash.length, reply);
  },
});
