/**
 * GETDEL key
 *
 * Reply: the value, or nil. Deletes the key. Complexity: O(1).
 * https://redis.io/docs/latest/commands/getdel/
 * @module
 */
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";

export const getdel = defineCommand<Buffer>({
  name: "getdel",
  code: 0x0207,
  arity: 2,
  flags: ["write", "fast"],
  frees: true,
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW access delete" }],
  group: "string",
  since: "6.2.0",
  summary: "Get the value of a key and delete the key",
  complexity: "O(1)",
  parse: (args) => args.bytes(0),
  run({ keyspace, db }, key, reply) {
    const value = countingHits(keyspace, () => db.getString(key));
    if (value === null) {
      reply.nil();
      return;
    }
    reply.bulk(value);
    if (db.delete(key)) db.notify("g", "del", key);
  },
});
