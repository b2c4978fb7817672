/**
 * SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE
 * destination]
 *
 * Reply: the sorted elements of a list, set or sorted set, or with GET the values that the patterns
 * refer to. STORE writes them to a list and replies with their number. An empty result deletes the
 * destination. https://redis.io/docs/latest/commands/sort/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Members } from "../../keyspace/members.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import {
  parseSort,
  patternKeys,
  patternOption,
  type SortCall,
  sortKeys,
  storeKey,
} from "./sorting/options.ts";
import { isAbsent, sortedValues } from "./sorting/result.ts";

/** Replaces the destination with a list. @returns its length. */
function storeList({ db }: CommandContext, key: Buffer, values: Members): number {
  db.reserve(key, values.sizeIn(1));
  const replaced = db.delete(key);
  if (values.length > 0) {
    db.list(key).fill(values);
    db.notify("l", "sortstore", key);
  } else if (replaced) db.notify("g", "del", key);
  return values.length;
}

/** Writes the values of SORT without STORE. */
export function writeValues({ length, bytes, starts, ends, scores }: Members, reply: Reply): void {
  reply.array(length);
  for (let n = 0; n < length; n++) {
    if (isAbsent(scores[n])) reply.nil();
    else reply.bulkFrom(bytes, starts[n], ends[n]);
  }
}

export const sort = defineCommand<SortCall>({
  name: "sort",
  code: 0x010d,
  arity: -2,
  flags: ["write", "denyoom", "movablekeys"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO access" }, patternKeys, storeKey],
  cost: { changes: "copies" },
  group: "generic",
  since: "1.0.0",
  categories: ["set", "sortedset", "list", "dangerous"],
  summary: "Sorts the elements of a collection, and optionally stores the result",
  complexity: "O(N log N)",
  arguments:
    "key@0 by-pattern~pattern:pattern@1=BY? limit=?{offset:integer count:integer} " +
    "get-pattern~pattern:pattern@1=GET?*+ order?{asc=|desc=} sorting=ALPHA? " +
    "destination@2=STORE?",
  parse: (args) => parseSort(args, false),
  findKeys: sortKeys,
  readsOtherKeys: patternOption,
  preload: {
    keys({ db }, call, needs) {
      needs.read(db, call.key);
      if (call.store !== null) needs.deletes(db, call.store);
      if ((call.sorted && call.by !== null) || call.get.length > 0) needs.requestDryRun();
    },
  },
  run(context, call, reply) {
    const values = countingHits(context.keyspace, () => sortedValues(context, call));
    if (call.store === null) writeValues(values, reply);
    else reply.integer(storeList(context, call.store, values));
  },
});
