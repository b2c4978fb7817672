/**
 * XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
 *
 * Reply: for each id 1 if its entry was deleted, -1 if there is none, and 2 if ACKED keeps it.
 * https://redis.io/docs/latest/commands/xdelex/
 * @module
 */

import { openStream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { deleteEntries, parseDeletion, writeAbsent } from "./deleting.ts";

export const xdelex = defineCommand<Args>({
  name: "xdelex",
  code: 0x0a10,
  arity: -5,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  cost: { ranges: true, argumentUnits: 300 },
  group: "stream",
  since: "8.2.0",
  summary: "Deletes entries, with a rule for those that groups still refer to",
  complexity: "O(log N) per id and group",
  arguments: "key@0 condition?{keepref=|delref=|acked=} ids={numids:integer id*}",
  // Redis checks the type of the key first.
  parse: (args) => args,
  run({ db }, args, reply) {
    const stream = openStream(db.stream(args.bytes(0)));
    const call = parseDeletion(args, 1);
    if (stream === null) writeAbsent(call, reply);
    else deleteEntries(db, stream, null, call, reply);
  },
});
