/**
 * XDEL key id [id ...]
 *
 * Reply: the number of deleted entries. The key remains even if no entries are left.
 * https://redis.io/docs/latest/commands/xdel/
 * @module
 */
import { openStream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { idsFrom } from "./ids.ts";

export const xdel = defineCommand<Args>({
  name: "xdel",
  code: 0x0a02,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  cost: { argumentUnits: 300 },
  group: "stream",
  since: "5.0.0",
  summary: "Deletes entries of a stream by their ids",
  complexity: "O(log N) per id",
  arguments: "key@0 id*",
  // Redis checks the ids only if the key exists.
  parse: (args) => args,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const stream = openStream(db.stream(key));
    const ids = stream === null ? [] : idsFrom(args, 1);
    let deleted = 0;
    for (const id of ids) if (stream?.delete(id) === true) deleted++;
    if (deleted > 0) {
      stream?.save();
      db.notify("t", "xdel", key);
    }
    reply.integer(deleted);
  },
});
