/**
 * GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]
 *
 * Adds members to a sorted set. Their scores represent their positions. Reply: the number of new
 * members; with CH, the number of new and changed members.
 * https://redis.io/docs/latest/commands/geoadd/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { Addition } from "../sortedsets/adding.ts";
import { positionAt } from "./arguments.ts";
import { cellOf, firstScore, stepMax } from "./cells.ts";

const call = new Addition();

function parse(args: Args): Addition {
  call.nx = call.xx = call.ch = false;
  let first = 1;
  for (; first < args.count; first++) {
    if (args.is(first, "nx")) call.nx = true;
    else if (args.is(first, "xx")) call.xx = true;
    else if (args.is(first, "ch")) call.ch = true;
    else break;
  }
  const count = args.count - first;
  if (count === 0 || count % 3 !== 0 || (call.nx && call.xx)) throw syntaxError();
  call.scores = [];
  for (let at = first; at < args.count; at += 3)
    call.scores.push(firstScore(cellOf(positionAt(args, at), stepMax)));
  return call.begin(args, first + 2, 3);
}

export const geoadd = defineCommand<Addition>({
  name: "geoadd",
  code: 0x0901,
  arity: -5,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  cost: { argumentUnits: 40 },
  preload: { elements: { first: 3, step: 3, isFromEnd: true } },
  group: "geo",
  since: "3.2.0",
  summary: "Adds locations to a sorted set, with their coordinates as scores",
  complexity: "O(log N) per member",
  arguments:
    "key@0 condition^6.2.0?{nx=|xx=} change=CH^6.2.0? data*{longitude:double latitude:double " +
    "member}",
  parse,
  run: ({ db }, addition, reply) => addition.run(db, reply),
});
