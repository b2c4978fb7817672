/**
 * DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]
 *
 * Reply: 1 if the key was deleted, else 0. Only a string may have a condition.
 * https://redis.io/docs/latest/commands/delex/
 * @module
 */

import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { wrongArity } from "../errors.ts";
import { comparisonAt, holds } from "./comparison.ts";

function parse(args: Args): Args {
  if (args.count !== 1 && args.count !== 3) throw wrongArity("delex");
  return args;
}

/** Redis checks the condition only for an existing string. @throws CommandError */
function isAllowed({ db, keyspace }: CommandContext, args: Args): boolean {
  if (args.count === 1) return true;
  const key = args.bytes(0);
  const type = countingHits(keyspace, () => db.typeOf(key));
  if (type === null) return false;
  if (type !== "string")
    throw new CommandError("ERR Key should be of string type if conditions are specified");
  const comparison = comparisonAt(args, 1);
  if (comparison === undefined)
    throw new CommandError("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  return holds(db, key, comparison, args.bytes(2));
}

export const delex = defineCommand<Args>({
  name: "delex",
  code: 0x0211,
  arity: -2,
  flags: ["write", "fast"],
  frees: true,
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete variable_flags" }],
  cost: { changes: "replaces" },
  group: "string",
  since: "8.4.0",
  summary: "Deletes a key, optionally only if it has a given value or digest",
  complexity: "O(bytes of the value) with a condition",
  arguments:
    "key@0 condition?{ifeq-value:string=IFEQ|ifne-value:string=IFNE|ifdeq-digest:integer=IFDEQ|" +
    "ifdne-digest:integer=IFDNE}",
  keyFlags(args) {
    for (let i = 1; i < args.count; i++)
      if (comparisonAt(args, i) !== undefined) return "RW delete";
    return "RM delete";
  },
  parse,
  preload: {
    keys({ db }, args, needs) {
      if (args.count === 1) needs.deletes(db, args.bytes(0));
      else needs.read(db, args.bytes(0));
    },
  },
  run(context, args, reply) {
    const { db } = context;
    const key = args.bytes(0);
    const isDeleted = isAllowed(context, args) && db.delete(key);
    if (isDeleted) db.notify("g", "del", key);
    reply.integer(isDeleted ? 1 : 0);
  },
});
