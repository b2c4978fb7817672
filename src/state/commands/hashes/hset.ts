/**
 * HSET key field value [field value ...]
 *
 * Reply: the number of new fields. If a field is repeated, its last value wins.
 * https://redis.io/docs/latest/commands/hset/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type Fields, parseFields, setFields } from "./fields.ts";

export const hset = defineCommand<Fields>({
  name: "hset",
  code: 0x0501,
  arity: -4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  preload: { elements: { first: 1, step: 2 }, isShort: always },
  group: "hash",
  since: "2.0.0",
  summary: "Writes fields of a hash and counts the new ones",
  complexity: "O(log N) per field",
  arguments: "key@0 data*{field value}",
  parse: (args) => parseFields(args, "hset"),
  run: ({ db }, fields, reply) => reply.integer(setFields(db, fields)),
});
