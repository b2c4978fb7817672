/**
 * Grammar shared by ZRANGE, ZRANGESTORE and the older commands for one kind of range:
 *
 *     key min max [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
 *
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import type { SortedSetView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";
import { type MemberBound, memberBound, type ScoreBound, scoreBound } from "./bounds.ts";
import { partByMember } from "./members.ts";
import { type Limit, noLimit, type Part, partByRank, partByScore } from "./parts.ts";
import { formOf, writePart } from "./writing.ts";

/** The option that each command already implies. Null if the arguments decide. */
interface Implied {
  readonly by: "rank" | "score" | "member" | null;
  readonly reverse: boolean | null;
}

/** The ends of a range, in ascending order except for ranks. */
type Ends =
  | { readonly by: "rank"; readonly start: number; readonly stop: number }
  | { readonly by: "score"; readonly min: ScoreBound; readonly max: ScoreBound }
  | { readonly by: "member"; readonly min: MemberBound; readonly max: MemberBound };

export interface Range {
  readonly key: Buffer;
  readonly ends: Ends;
  readonly reverse: boolean;
  readonly limit: Limit;
  readonly withScores: boolean;
}

interface Options {
  by: "score" | "member" | null;
  reverse: boolean;
  limit: Limit;
  withScores: boolean;
}

const noOptions: Options = { by: null, reverse: false, limit: noLimit, withScores: false };

function parseOptions(args: Args, from: number, implied: Implied, stores: boolean): Options {
  if (args.count === from) return noOptions;
  const options = { ...noOptions };
  for (let at = from; at < args.count; at++) {
    const mayChoose = implied.by === null && options.by === null;
    if (!stores && args.is(at, "withscores")) options.withScores = true;
    else if (args.is(at, "limit") && at + 2 < args.count) {
      options.limit = { offset: args.long(at + 1), count: args.long(at + 2) };
      at += 2;
    } else if (implied.reverse === null && !options.reverse && args.is(at, "rev"))
      options.reverse = true;
    else if (mayChoose && args.is(at, "bylex")) options.by = "member";
    else if (mayChoose && args.is(at, "byscore")) options.by = "score";
    else throw syntaxError();
  }
  return options;
}

/**
 * @param keyAt - Index of the key in args.
 * @param stores - True for ZRANGESTORE, which has no WITHSCORES.
 * @throws CommandError
 */
export function parseRange(args: Args, keyAt: number, implied: Implied, stores = false): Range {
  const options = parseOptions(args, keyAt + 3, implied, stores);
  const { limit, withScores } = options;
  const by = implied.by ?? options.by ?? "rank";
  const reverse = implied.reverse ?? options.reverse;
  if (limit.count !== -1 && by === "rank")
    throw new CommandError(
      "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
    );
  if (withScores && by === "member")
    throw new CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  const first = keyAt + 1;
  const last = keyAt + 2;
  // A reversed range by score or member starts with its maximum.
  const [min, max] = reverse ? [last, first] : [first, last];
  let ends: Ends;
  if (by === "score") ends = { by, min: scoreBound(args, min), max: scoreBound(args, max) };
  else if (by === "member") ends = { by, min: memberBound(args, min), max: memberBound(args, max) };
  else ends = { by, start: args.long(first), stop: args.long(last) };
  return { key: args.bytes(keyAt), ends, reverse, limit, withScores };
}

/** @param elements - Not empty. */
export function partOf(elements: SortedSetView, { ends, reverse, limit }: Range): Part {
  if (ends.by === "rank") return partByRank(elements.length, ends.start, ends.stop, reverse);
  if (ends.by === "score") return partByScore(elements, ends.min, ends.max, limit, reverse);
  return partByMember(elements, ends.min, ends.max, limit, reverse);
}

/** Number of elements in the range. */
export function countRange(db: Database, range: Range): number {
  const elements = db.sortedSet(range.key);
  return elements.length === 0 ? 0 : partOf(elements, range).count;
}

export function replyWithRange(db: Database, range: Range, reply: Reply): void {
  const elements = db.sortedSet(range.key);
  if (elements.length === 0) reply.array(0);
  else writePart(elements, partOf(elements, range), formOf(range.withScores, reply), reply);
}
