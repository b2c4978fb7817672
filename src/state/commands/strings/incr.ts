/**
 * INCR key
 *
 * Reply: the new number. An absent key counts as 0. The expiry does not change.
 * https://redis.io/docs/latest/commands/incr/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { increment } from "./counter.ts";

export const incr = defineCommand<Buffer>({
  name: "incr",
  code: 0x020a,
  arity: 2,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { isShort: always },
  group: "string",
  since: "1.0.0",
  summary: "Adds 1 to the integer in a string",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => increment(db, key, 1, reply),
});
