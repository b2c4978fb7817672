/**
 * XLEN key
 *
 * Reply: the number of entries; 0 if the key is absent.
 * https://redis.io/docs/latest/commands/xlen/
 * @module
 */
import { openStream } from "../../keyspace/streams/stream.ts";
import { defineCommand } from "../command.ts";

export const xlen = defineCommand<Buffer>({
  name: "xlen",
  code: 0,
  arity: 2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "stream",
  since: "5.0.0",
  summary: "Counts the entries of a stream",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => reply.integer(openStream(db.stream(key))?.length ?? 0),
});
