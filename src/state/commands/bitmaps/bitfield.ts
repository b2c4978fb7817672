/**
 * BITFIELD key [GET encoding offset | [OVERFLOW WRAP | SAT | FAIL]
 * SET encoding offset value | INCRBY encoding offset increment ...]
 *
 * Reply: an array with one element per GET, SET (the old value) and INCRBY (the new value); nil for
 * an operation that OVERFLOW FAIL prevented.
 * https://redis.io/docs/latest/commands/bitfield/
 * @module
 */
import { defineCommand } from "../command.ts";
import { editedBytes } from "../limits.ts";
import { type Operations, parseOperations, runOperations } from "./operations.ts";

const zero = Buffer.alloc(1);

export const bitfield = defineCommand<Operations>({
  name: "bitfield",
  code: 0x0303,
  arity: -2,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [
    {
      flags: "RW access update variable_flags",
    },
  ],
  group: "bitmap",
  since: "3.2.0",
  summary: "Reads, writes and increments integers at bit offsets",
  complexity: "O(1) per operation",
  arguments:
    "key@0 operation?*{get-block=GET{encoding offset:integer}|write{overflow-block=OVERFLOW?{" +
    "wrap=|sat=|fail=} write-operation{set-block=SET{encoding offset:integer value:integer}|" +
    "incrby-block=INCRBY{encoding offset:integer increment:integer}}}}",
  keyFlags(args) {
    // As in Redis, an incomplete or unknown operation counts as a write.
    for (let i = 1; i < args.count;) {
      if (args.is(i, "get") && i + 2 < args.count) i += 3;
      else if (args.is(i, "overflow") && i + 1 < args.count) i += 2;
      else return "RW access update";
    }
    return "RO access";
  },
  parse: parseOperations,
  cost: {
    argumentUnits: 150,
    resultBytesMin: ({ bytesNeeded, writes }) => editedBytes(bytesNeeded, writes),
    stringEnd: ({ bytesNeeded }) => bytesNeeded,
  },
  run({ keyspace, db }, { key, list, bytesNeeded, writes }, reply) {
    // GET operations never extend the string.
    keyspace.execution.countHits(bytesNeeded === 0);
    const value = db.string(key);
    value.requireWriteBudget(writes, bytesNeeded);
    const grows = bytesNeeded > value.length;
    if (grows) value.write(bytesNeeded - 1, zero);
    const changed = runOperations(list, value, reply, grows);
    if (changed) db.notify("$", "setbit", key);
  },
});
