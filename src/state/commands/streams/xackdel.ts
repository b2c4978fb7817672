/**
 * XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
 *
 * Acknowledges pending entries and deletes them. Reply: for each id 1 if its entry is deleted, -1
 * if it was not pending, and 2 if ACKED keeps it for another group.
 * https://redis.io/docs/latest/commands/xackdel/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { deleteEntries, parseDeletion, writeAbsent } from "./deleting.ts";
import { findGroup } from "./lookup.ts";

export const xackdel = defineCommand<Args>({
  name: "xackdel",
  code: 0x0a11,
  arity: -6,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update delete" }],
  frees: true,
  cost: { ranges: true, argumentUnits: 600 },
  group: "stream",
  since: "8.2.0",
  summary: "Acknowledges delivered entries and deletes them",
  complexity: "O(log N) per id and group",
  arguments: "key@0 group condition?{keepref=|delref=|acked=} ids={numids:integer id*}",
  // Redis checks the type of the key first.
  parse: (args) => args,
  run({ db, keyspace }, args, reply) {
    const group = countingHits(keyspace, () => findGroup(db, args.bytes(0), args.bytes(1)));
    const call = parseDeletion(args, 2);
    if (group === null) writeAbsent(call, reply);
    else deleteEntries(db, group.stream, group, call, reply);
  },
});
