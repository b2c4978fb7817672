/**
 * ZRANDMEMBER key [count [WITHSCORES]]
 *
 * Reply: a random member, or nil if the key is absent. With a positive count: an array of distinct
 * members. With a negative one: an array of exactly -count members, with repetitions.
 * https://redis.io/docs/latest/commands/zrandmember/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { checkedPicks, eachPick, pickCount, picksOf } from "../picks.ts";
import { formOf, writeElements } from "./writing.ts";

interface Parsed {
  readonly key: Buffer;
  /** If null, the reply is a single member instead of an array. */
  readonly count: number | null;
  readonly withScores: boolean;
}

function parse(args: Args): Parsed {
  const key = args.bytes(0);
  if (args.count === 1) return { key, count: null, withScores: false };
  const count = pickCount(args, 1);
  const withScores = args.count > 2;
  if (args.count > 3 || (withScores && !args.is(2, "withscores"))) throw syntaxError();
  return { key, count: checkedPicks(count, withScores ? 2 : 1), withScores };
}

export const zrandmember = defineCommand<Parsed>({
  name: "zrandmember",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Picks members of a sorted set at random",
  complexity: "O(log N) per member",
  arguments: "key@0 options?{count:integer withscores=?}",
  parse,
  run({ keyspace, db }, { key, count, withScores }, reply) {
    const elements = db.sortedSet(key);
    const { length } = elements;
    if (count === null) {
      const from = length === 0 ? 0 : keyspace.random(length);
      if (length === 0) reply.nil();
      else writeElements(elements, { from, count: 1, reverse: false }, "members", reply);
      return;
    }
    const form = formOf(withScores, reply);
    const picks = picksOf(length, count);
    reply.array(form === "flat" ? picks * 2 : picks);
    // Redis returns a whole sorted set in descending order.
    eachPick(keyspace, length, count, (from, number) => {
      const part = { from: from + number - 1, count: number, reverse: true };
      writeElements(elements, part, form, reply);
    });
  },
});
