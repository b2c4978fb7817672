/**
 * HVALS key
 *
 * Reply: an array of all values.
 * https://redis.io/docs/latest/commands/hvals/
 * @module
 */
import { defineCommand } from "../command.ts";
import { writeValues } from "./elements.ts";

export const hvals = defineCommand<Buffer>({
  name: "hvals",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "hash",
  since: "2.0.0",
  summary: "Lists the values of a hash",
  complexity: "O(N)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const hash = db.hash(key);
    reply.array(hash.length);
    writeValues(hash, reply);
  },
});
