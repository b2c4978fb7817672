/**
 * DECR key
 *
 * Reply: the new number. An absent key counts as 0. The expiry does not change.
 * https://redis.io/docs/latest/commands/decr/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { increment } from "./counter.ts";

export const decr = defineCommand<Buffer>({
  name: "decr",
  code: 0x020b,
  arity: 2,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { isShort: always },
  group: "string",
  since: "1.0.0",
  summary: "Subtracts 1 from the integer in a string",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => increment(db, key, -1, reply),
});
