/**
 * HGETALL key
 *
 * Reply: a map of all fields and their values.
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
  summary: "Reads a whole hash",
  complexity: "O(N)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const hash = db.hash(key);
    reply.map(hash.length);
    writePairs(hash, 0, hash.length, reply);
  },
});
