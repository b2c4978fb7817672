/**
 * HKEYS key
 *
 * Reply: an array of all fields.
 * https://redis.io/docs/latest/commands/hkeys/
 * @module
 */
import { defineCommand } from "../command.ts";
import { writeFields } from "./elements.ts";

export const hkeys = defineCommand<Buffer>({
  name: "hkeys",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "hash",
  since: "2.0.0",
  summary: "Lists the field names of a hash",
  complexity: "O(N)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const hash = db.hash(key);
    reply.array(hash.length);
    writeFields(hash, 0, hash.length, reply);
  },
});
