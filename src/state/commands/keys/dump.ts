/**
 * DUMP key
 *
 * Reply: the value in Redis's serialization (RDB 10 with a checksum), or nil.
 * https://redis.io/docs/latest/commands/dump/
 * @module
 */
import { defineCommand } from "../command.ts";
import { withoutHits } from "../counted.ts";
import { copiedPayloadOf } from "../rdb/dumping.ts";

export const dump = defineCommand<Buffer>({
  name: "dump",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "2.6.0",
  summary: "Encodes a value as a payload for RESTORE",
  complexity: "O(size of the value)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db, keyspace }, key, reply) {
    const type = db.typeOf(key);
    const payload = withoutHits(keyspace, () => copiedPayloadOf(db, key, type));
    if (payload === null) reply.nil();
    else reply.bulk(payload);
  },
});
