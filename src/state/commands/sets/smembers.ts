/**
 * SMEMBERS key
 *
 * Reply: all members.
 * https://redis.io/docs/latest/commands/smembers/
 * @module
 */
import { defineCommand } from "../command.ts";
import { writeMembers } from "./elements.ts";

export const smembers = defineCommand<Buffer>({
  name: "smembers",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output_order"],
  group: "set",
  since: "1.0.0",
  summary: "Reads a whole set",
  complexity: "O(N)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const set = db.set(key);
    reply.set(set.length);
    writeMembers(set, 0, set.length, reply);
  },
});
