/**
 * OBJECT REFCOUNT key
 *
 * Reply: 1, or nil if the key is absent. Redis shares the integers below 10000, and test suites of
 * clients check that, so these integers report its count.
 * https://redis.io/docs/latest/commands/object-refcount/
 * @module
 */
import type { Database } from "../../../keyspace/api.ts";
import { defineCommand } from "../../command.ts";
import { smallInteger } from "../../numbers.ts";

const sharedCount = 2 ** 31 - 1;
const sharedIntegers = 10_000;

function isShared(db: Database, key: Buffer): boolean {
  if (db.encoding(key) !== "int") return false;
  const value = db.getString(key);
  const number = value === null ? Number.NaN : smallInteger(value, 0, value.length);
  return number >= 0 && number < sharedIntegers;
}

/** The reference count that Redis would report. The key must exist. */
export function referencesTo(db: Database, key: Buffer): number {
  return isShared(db, key) ? sharedCount : 1;
}

export const refcount = defineCommand<Buffer>({
  name: "object|refcount",
  code: 0,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "2.2.3",
  summary: "Shows the reference count that Redis would report",
  complexity: "O(1)",
  arguments: "key@0",
  touches: false,
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    if (db.encoding(key) === null) reply.nil();
    else reply.integer(referencesTo(db, key));
  },
});
