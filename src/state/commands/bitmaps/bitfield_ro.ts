/**
 * BITFIELD_RO key [GET encoding offset [GET encoding offset ...]]
 *
 * Reply: an array of the fields' values.
 * https://redis.io/docs/latest/commands/bitfield_ro/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { type Operations, parseOperations, runOperations } from "./operations.ts";

export const bitfieldRo = defineCommand<Operations>({
  name: "bitfield_ro",
  code: 0,
  arity: -2,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { argumentUnits: 100 },
  group: "bitmap",
  since: "6.0.0",
  summary: "Reads integers at bit offsets",
  complexity: "O(1) per operation",
  arguments: "key@0 get-block=GET?*+{encoding offset:integer}",
  parse(args) {
    const operations = parseOperations(args);
    if (operations.bytesNeeded > 0)
      throw new CommandError("ERR BITFIELD_RO only supports the GET subcommand");
    return operations;
  },
  run({ db }, { key, list }, reply) {
    runOperations(list, db.string(key), reply);
  },
});
