/**
 * XGROUP DELCONSUMER key group consumer
 *
 * Deletes a consumer with its pending entries. Reply: the number of those entries.
 * https://redis.io/docs/latest/commands/xgroup-delconsumer/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { type ConsumerCall, existingGroup, parseConsumer, preloadKey } from "./options.ts";

export const delconsumer = defineCommand<ConsumerCall>({
  name: "xgroup|delconsumer",
  code: 0x0a09,
  arity: 5,
  flags: ["write"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  group: "stream",
  since: "5.0.0",
  summary: "Deletes a consumer with its pending entries",
  complexity: "O(log N) per pending entry",
  arguments: "key@0 group consumer",
  parse: parseConsumer,
  preload: { keys: preloadKey },
  run({ db }, call, reply) {
    const group = existingGroup(db, call);
    const consumer = group.consumer(call.consumer);
    const owned = consumer === null ? 0 : group.pendingCount(consumer.number);
    group.stream.records.requireChangeBudget(group.hasAges ? 4 * owned : owned);
    reply.integer(consumer === null ? 0 : group.deleteConsumer(consumer));
    if (consumer !== null) db.notify("t", "xgroup-delconsumer", call.key);
  },
});
