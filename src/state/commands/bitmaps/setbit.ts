/**
 * SETBIT key offset value
 *
 * Reply: the previous value of the bit. The string is extended with zero bytes if necessary.
 * https://redis.io/docs/latest/commands/setbit/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { editedBytes } from "../limits.ts";
import { bitOffset, byteOf } from "./offset.ts";

interface Parsed {
  readonly key: Buffer;
  readonly offset: number;
  readonly bit: number;
}

const edited = Buffer.alloc(1);
const notABit = "ERR bit is not an integer or out of range";

export const setbit = defineCommand<Parsed>({
  name: "setbit",
  code: 0x0301,
  arity: 4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  group: "bitmap",
  since: "2.2.0",
  summary: "Writes one bit of a string and replies with the old bit",
  complexity: "O(1)",
  arguments: "key@0 offset:integer value:integer",
  parse(args) {
    const offset = bitOffset(args, 1);
    const bit = args.long(2, notABit);
    if (bit !== 0 && bit !== 1) throw new CommandError(notABit);
    return { key: args.bytes(0), offset, bit };
  },
  cost: {
    resultBytesMin: ({ offset }) => editedBytes(byteOf(offset) + 1),
    stringEnd: ({ offset }) => byteOf(offset) + 1,
  },
  run({ db }, { key, offset, bit }, reply) {
    const byte = byteOf(offset);
    const mask = 0x80 >> (offset % 8);
    const value = db.string(key);
    const stored: number | undefined = value.read(byte, byte + 1)[0];
    const old = ((stored ?? 0) & mask) !== 0 ? 1 : 0;
    // If the bit does not change, do not modify the key: WATCH must not see a change.
    if (old !== bit || stored === undefined) {
      edited[0] = bit === 1 ? (stored ?? 0) | mask : (stored ?? 0) & ~mask;
      value.write(byte, edited);
      db.notify("$", "setbit", key);
    }
    reply.integer(old);
  },
});
