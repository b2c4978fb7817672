/**
 * STRLEN key
 *
 * Reply: the length in bytes, 0 if the key is absent.
 * https://redis.io/docs/latest/commands/strlen/
 * @module
 */
import { defineCommand } from "../command.ts";

export const strlen = defineCommand<Buffer>({
  name: "strlen",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "string",
  since: "2.2.0",
  summary: "Counts the bytes of a string",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    reply.integer(Math.max(0, db.stringLength(key)));
  },
});
