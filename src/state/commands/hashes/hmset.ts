/**
 * HMSET key field value [field value ...]
 *
 * Reply: OK. Otherwise like HSET.
 * https://redis.io/docs/latest/commands/hmset/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Fields, parseFields, setFields } from "./fields.ts";

export const hmset = defineCommand<Fields>({
  name: "hmset",
  code: 0x0503,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  preload: { elements: { first: 1, step: 2 }, isShort: always },
  group: "hash",
  since: "2.0.0",
  summary: "Works like HSET, but replies with OK",
  complexity: "O(log N) per field",
  arguments: "key@0 data*{field value}",
  deprecated: { since: "4.0.0", use: "HSET" },
  parse: (args) => parseFields(args, "hmset"),
  run({ db }, fields, reply) {
    setFields(db, fields);
    reply.ok();
  },
});
