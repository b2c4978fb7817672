/**
 * TTL key
 *
 * Reply: seconds left; -1 without expiry, -2 if there is no such key.
 * https://redis.io/docs/latest/commands/ttl/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitEx } from "../expiry.ts";
import { runLifetime } from "./lifetime.ts";

export const ttl = defineCommand<Buffer>({
  name: "ttl",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "1.0.0",
  summary: "Shows how many seconds a key has left",
  complexity: "O(1)",
  arguments: "key@0",
  touches: false,
  parse: (args) => args.bytes(0),
  run: (context, key, reply) => runLifetime(context, key, reply, unitEx),
});
