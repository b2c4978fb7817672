/**
 * HRANDFIELD key [count [WITHVALUES]]
 *
 * Reply: a random field, or nil if the key is absent. With a positive count: an array of distinct
 * fields. With a negative one: an array of exactly -count fields, with repetitions. WITHVALUES adds
 * the values, in RESP3 as an array of pairs. https://redis.io/docs/latest/commands/hrandfield/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { checkedPicks, eachPick, pickCount, picksOf } from "../picks.ts";
import { writeFields, writeNestedPairs, writePairs } from "./elements.ts";

interface Parsed {
  readonly key: Buffer;
  /** If null, the reply is a single field instead of an array. */
  readonly count: number | null;
  readonly withValues: boolean;
}

function parse(args: Args): Parsed {
  const key = args.bytes(0);
  if (args.count === 1) return { key, count: null, withValues: false };
  const count = pickCount(args, 1);
  const withValues = args.count > 2;
  if (args.count > 3 || (withValues && !args.is(2, "withvalues"))) throw syntaxError();
  return { key, count: checkedPicks(count, withValues ? 2 : 1), withValues };
}

export const hrandfield = defineCommand<Parsed>({
  name: "hrandfield",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "hash",
  since: "6.2.0",
  summary: "Picks fields of a hash at random",
  complexity: "O(log N) per field",
  arguments: "key@0 options?{count:integer withvalues=?}",
  parse,
  run({ keyspace, db }, { key, count, withValues }, reply) {
    const hash = db.hash(key);
    if (count === null) {
      if (hash.length === 0) reply.nil();
      else writeFields(hash, keyspace.random(hash.length), 1, reply);
      return;
    }
    const picks = picksOf(hash.length, count);
    reply.array(withValues && !reply.resp3 ? picks * 2 : picks);
    const pairs = reply.resp3 ? writeNestedPairs : writePairs;
    const write = withValues ? pairs : writeFields;
    eachPick(keyspace, hash.length, count, (from, number) => write(hash, from, number, reply));
  },
});
