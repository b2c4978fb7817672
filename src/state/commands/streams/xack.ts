/**
 * XACK key group id [id ...]
 *
 * Reply: the number of entries that were pending.
 * https://redis.io/docs/latest/commands/xack/
 * @module
 */
import type { Args } from "../args.ts";
import { always, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { idsFrom } from "./ids.ts";
import { findGroup } from "./lookup.ts";

export const xack = defineCommand<Args>({
  name: "xack",
  code: 0x0a0b,
  arity: -4,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  frees: true,
  cost: { argumentUnits: 300 },
  preload: { isShort: always },
  group: "stream",
  since: "5.0.0",
  summary: "Acknowledges delivered entries, so that they are no longer pending",
  complexity: "O(log N) per id",
  arguments: "key@0 group id*",
  // Redis checks the ids only if the group exists.
  parse: (args) => args,
  run({ db, keyspace }, args, reply) {
    const group = countingHits(keyspace, () => findGroup(db, args.bytes(0), args.bytes(1)));
    group?.requireRangeBudget(db.budget, args.count - 2);
    let acknowledged = 0;
    if (group !== null)
      for (const id of idsFrom(args, 2)) if (group.acknowledge(id)) acknowledged++;
    reply.integer(acknowledged);
  },
});
