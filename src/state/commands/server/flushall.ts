/**
 * FLUSHALL [ASYNC | SYNC]
 *
 * Reply: OK. Deletes all keys of all databases.
 * https://redis.io/docs/latest/commands/flushall/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseFlush } from "./flush.ts";

export const flushall = defineCommand<null>({
  name: "flushall",
  code: 0x0402,
  arity: -1,
  flags: ["write"],
  frees: true,
  audited: "server",
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  group: "server",
  since: "1.0.0",
  categories: ["keyspace", "dangerous"],
  summary: "Empties every database",
  complexity: "O(databases)",
  arguments: "flush-type?{async=^4.0.0|sync=^6.2.0}",
  parse: parseFlush,
  run({ keyspace }, _, reply) {
    keyspace.flush(0, keyspace.databaseCount);
    reply.ok();
  },
});
