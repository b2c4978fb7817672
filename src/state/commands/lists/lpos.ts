/**
 * LPOS key element [RANK rank] [COUNT count] [MAXLEN length]
 *
 * Reply: the position of the first equal element, or nil. RANK 2 starts at the second match, and a
 * negative rank searches from the end. With COUNT: an array of up to `count` positions, or of all
 * for 0. MAXLEN limits the number of elements to compare.
 * https://redis.io/docs/latest/commands/lpos/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { matchesOf, signedCountAt } from "./matches.ts";

interface Parsed {
  readonly key: Buffer;
  readonly element: Buffer;
  readonly options: Options;
}

interface Options {
  rank: number;
  /** Null if the reply is not an array. */
  count: number | null;
  visitsMax: number;
}

function rankAt(args: Args, i: number): number {
  const rank = signedCountAt(args, i);
  if (rank === 0)
    throw new CommandError(
      "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
        "or use negative to start from the end of the list",
    );
  return rank;
}

/** @param name - The option's name, in upper case. */
function limitAt(args: Args, i: number, name: string): number {
  const text = `ERR ${name} can't be negative`;
  return args.integer(i, text, 0, 2 ** 63);
}

function optionsOf(args: Args): Options {
  const options: Options = { rank: 1, count: null, visitsMax: 0 };
  for (let at = 2; at < args.count; at += 2) {
    if (at + 1 === args.count) throw syntaxError();
    if (args.is(at, "rank")) options.rank = rankAt(args, at + 1);
    else if (args.is(at, "count")) options.count = limitAt(args, at + 1, "COUNT");
    else if (args.is(at, "maxlen")) options.visitsMax = limitAt(args, at + 1, "MAXLEN");
    else throw syntaxError();
  }
  return options;
}

export const lpos = defineCommand<Parsed>({
  name: "lpos",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "list",
  since: "6.0.6",
  summary: "Finds the positions of a value in a list",
  complexity: "O(N)",
  arguments: "key@0 element rank:integer=? num-matches:integer=COUNT? len:integer=MAXLEN?",
  parse: (args) => ({ key: args.bytes(0), element: args.bytes(1), options: optionsOf(args) }),
  run({ db }, { key, element, options }, reply) {
    const { rank, count, visitsMax } = options;
    const skipped = Math.abs(rank) - 1;
    const found = matchesOf(db.budget, db.list(key), element, {
      backwards: rank < 0,
      skipped,
      countMax: count === null ? 1 : count || Infinity,
      visitsMax: visitsMax || Infinity,
    });
    if (count !== null) reply.array(found.length);
    else if (found.length === 0) reply.nil();
    for (const position of found) reply.integer(position);
  },
});
