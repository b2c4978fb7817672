/**
 * SRANDMEMBER key [count]
 *
 * Reply: a random member, or nil if the key is absent. With a positive count: an array of distinct
 * members. With a negative one: an array of exactly -count members, with repetitions.
 * https://redis.io/docs/latest/commands/srandmember/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { checkedPicks, eachPick, pickCount, picksOf } from "../picks.ts";
import { writeMembers } from "./elements.ts";

interface Parsed {
  readonly key: Buffer;
  /** If null, the reply is a single member instead of an array. */
  readonly count: number | null;
}

function parse(args: Args): Parsed {
  if (args.count > 2) throw syntaxError();
  const count = args.count === 1 ? null : checkedPicks(pickCount(args, 1), 1);
  return { key: args.bytes(0), count };
}

export const srandmember = defineCommand<Parsed>({
  name: "srandmember",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "set",
  since: "1.0.0",
  summary: "Picks members of a set at random",
  complexity: "O(log N) per member",
  arguments: "key@0 count:integer^2.6.0?",
  parse,
  run({ keyspace, db }, { key, count }, reply) {
    const set = db.set(key);
    if (count === null) {
      if (set.length === 0) reply.nil();
      else writeMembers(set, keyspace.random(set.length), 1, reply);
      return;
    }
    reply.array(picksOf(set.length, count));
    eachPick(keyspace, set.length, count, (from, number) => writeMembers(set, from, number, reply));
  },
});
