/**
 * GET key
 *
 * Reply: the value, or nil if the key is absent.
 * https://redis.io/docs/latest/commands/get/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";

export const get = defineCommand<Args>({
  name: "get",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  readKind: "one-value",
  group: "string",
  since: "1.0.0",
  summary: "Reads a string",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args,
  run: ({ db }, args, reply) => db.replyWithString(reply, args.buffer, args.start(0), args.end(0)),
});
