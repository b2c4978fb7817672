/**
 * Code shared by ZRANK and ZREVRANK.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import type { Args } from "../args.ts";
import { syntaxError, wrongArity } from "../errors.ts";

/** @throws CommandError */
export function checkRankCall(args: Args, command: string): Args {
  if (args.count > 3) throw wrongArity(command);
  if (args.count === 3 && !args.is(2, "withscore")) throw syntaxError();
  return args;
}

/** @param reverse - Count from the highest score. */
export function writeRank(db: Database, args: Args, reverse: boolean, reply: Reply): void {
  const withScore = args.count === 3;
  const elements = db.sortedSet(args.bytes(0));
  const member = args.bytes(1);
  const rank = elements.rank(member);
  if (rank < 0) {
    if (withScore) reply.nilArray();
    else reply.nil();
    return;
  }
  const score = withScore ? elements.score(member) : 0;
  if (withScore) reply.array(2);
  reply.integer(reverse ? elements.length - 1 - rank : rank);
  if (withScore) reply.double(score);
}
