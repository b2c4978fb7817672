/**
 * HSETNX key field value
 *
 * Reply: 1 if the field is new; 0 if it exists, in which case nothing changes.
 * https://redis.io/docs/latest/commands/hsetnx/
 * @module
 */
import { requireRoom } from "../../keyspace/element-limit.ts";
import { always, defineCommand } from "../command.ts";

interface Parsed {
  readonly key: Buffer;
  readonly field: Buffer;
  readonly value: Buffer;
}

export const hsetnx = defineCommand<Parsed>({
  name: "hsetnx",
  code: 0x0502,
  arity: 4,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  preload: { elements: { first: 1, step: 2 }, isShort: always },
  group: "hash",
  since: "2.0.0",
  summary: "Writes a field of a hash unless the field exists",
  complexity: "O(log N)",
  arguments: "key@0 field value",
  parse: (args) => ({ key: args.bytes(0), field: args.bytes(1), value: args.bytes(2) }),
  changesNothing: ({ db }, { key, field }) => db.hash(key).expireAt(field) >= 0,
  run({ db }, { key, field, value }, reply) {
    const hash = db.hash(key);
    requireRoom(hash);
    if (hash.expireAt(field) >= 0) return reply.integer(0);
    hash.set(field, value);
    db.notify("h", "hset", key, db.wantsFields ? [field] : undefined);
    reply.integer(1);
  },
});
