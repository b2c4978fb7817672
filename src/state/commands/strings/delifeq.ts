/**
 * DELIFEQ key value
 *
 * Reply: 1 if the string had this value and was deleted, else 0. This is a Valkey 9 command.
 * https://valkey.io/commands/delifeq/
 * @module
 */
import { defineCommand } from "../command.ts";
import { holds } from "./comparison.ts";

export const delifeq = defineCommand<{ readonly key: Buffer; readonly given: Buffer }>({
  name: "delifeq",
  code: 0x0212,
  arity: 3,
  flags: ["write", "fast"],
  frees: true,
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RM delete" }],
  cost: { changes: "replaces" },
  group: "string",
  summary: "Deletes a string if it has a given value",
  complexity: "O(bytes of the value)",
  arguments: "key@0 value",
  parse: (args) => ({ key: args.bytes(0), given: args.bytes(1) }),
  run({ db }, { key, given }, reply) {
    const isDeleted = holds(db, key, "ifeq", given) && db.delete(key);
    if (isDeleted) db.notify("g", "del", key);
    reply.integer(isDeleted ? 1 : 0);
  },
});
