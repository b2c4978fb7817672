/**
 * DECRBY key decrement
 *
 * Reply: the new number. An absent key counts as 0. The expiry does not change. The smallest 64-bit
 * integer is refused, because it has no positive counterpart.
 * https://redis.io/docs/latest/commands/decrby/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { always, defineCommand } from "../command.ts";
import { addend } from "../sums.ts";
import { increment } from "./counter.ts";

interface Parsed {
  readonly key: Buffer;
  readonly by: number | bigint;
}

export const decrby = defineCommand<Parsed>({
  name: "decrby",
  code: 0x020d,
  arity: 3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { isShort: always },
  group: "string",
  since: "1.0.0",
  summary: "Subtracts an amount from the integer in a string",
  complexity: "O(1)",
  arguments: "key@0 decrement:integer",
  parse(args) {
    const by = addend(args, 1);
    if (by === -(2n ** 63n)) throw new CommandError("ERR decrement would overflow");
    return { key: args.bytes(0), by: -by };
  },
  run: ({ db }, { key, by }, reply) => increment(db, key, by, reply),
});
