/**
 * INCRBY key increment
 *
 * Reply: the new number. An absent key counts as 0. The expiry does not change.
 * https://redis.io/docs/latest/commands/incrby/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { addend } from "../sums.ts";
import { increment } from "./counter.ts";

interface Parsed {
  readonly key: Buffer;
  readonly by: number | bigint;
}

export const incrby = defineCommand<Parsed>({
  name: "incrby",
  code: 0x020c,
  arity: 3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { isShort: always },
  group: "string",
  since: "1.0.0",
  summary: "Adds an amount to the integer in a string",
  complexity: "O(1)",
  arguments: "key@0 increment:integer",
  parse: (args) => ({ key: args.bytes(0), by: addend(args, 1) }),
  run: ({ db }, { key, by }, reply) => increment(db, key, by, reply),
});
