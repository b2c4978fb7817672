/**
 * XACK key group id [id ...]
 *
 * Reply: the number of entries that were pending. Complexity: O(log N) per id.
 * https://redis.io/docs/latest/commands/xack/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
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
  group: "stream",
  since: "5.0.0",
  summary:
    "Marks a pending message as correctly processed, effectively removing it from the pending " +
    "entries list of the consumer group. Return value of the command is the number of messages " +
    "successfully acknowledged, that is, the IDs we were actually able to resolve in the PEL.",
  complexity: "O(1) for each message ID processed.",
  // Redis checks the ids only if the group exists.
  parse: (args) => args,
  run({ db, keyspace }, args, reply) {
    const group = countingHits(keyspace, () => findGroup(db, args.bytes(0), args.bytes(1)));
    let acknowledged = 0;
    if (group !== null)
      for (const id of idsFrom(args, 2)) if (group.acknowledge(id)) acknowledged++;
    reply.integer(acknowledged);
  },
});
