/**
 * SETRANGE key offset value
 *
 * Reply: the new length. A gap before `offset` is filled with zero bytes. An empty value changes
 * nothing.
 * https://redis.io/docs/latest/commands/setrange/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { checkStringLength, editedBytes } from "../limits.ts";

interface Parsed {
  readonly key: Buffer;
  readonly offset: number;
  readonly value: Buffer;
}

export const setrange = defineCommand<Parsed>({
  name: "setrange",
  code: 0x0209,
  arity: 4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "string",
  since: "2.2.0",
  summary: "Overwrites part of a string, starting at an offset",
  complexity: "O(written bytes)",
  arguments: "key@0 offset:integer value",
  parse(args) {
    const offset = args.long(1);
    if (offset < 0) throw new CommandError("ERR offset is out of range");
    return { key: args.bytes(0), offset, value: args.bytes(2) };
  },
  cost: {
    resultBytesMin: ({ offset, value }) => editedBytes(offset) + value.length,
    stringEnd: ({ offset, value }) => (value.length === 0 ? 0 : offset + value.length),
  },
  run({ db }, { key, offset, value }, reply) {
    const string = db.string(key);
    const { length } = string;
    if (value.length === 0) {
      reply.integer(length);
      return;
    }
    checkStringLength(offset, value.length);
    const after = Math.max(length, offset + value.length);
    string.write(offset, value);
    db.notify("$", "setrange", key);
    reply.integer(after);
  },
});
