/**
 * HMSET key field value [field value ...]
 *
 * Reply: OK. Otherwise like HSET. Complexity: O(fields).
 * https://redis.io/docs/latest/commands/hmset/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type Fields, parseFields, setFields } from "./fields.ts";

export const hmset = defineCommand<Fields>({
  name: "hmset",
  code: 0x0503,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "hash",
  since: "2.0.0",
  summary: "Set multiple hash fields to multiple values",
  complexity: "O(N) where N is the number of fields being set.",
  parse: (args) => parseFields(args, "hmset"),
  run({ db }, fields, reply) {
    setFields(db, fields);
    reply.ok();
  },
});
