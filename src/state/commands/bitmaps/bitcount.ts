/**
 * BITCOUNT key [start end [BYTE | BIT]]
 *
 * Reply: the number of set bits in the string or in the range.
 * https://redis.io/docs/latest/commands/bitcount/
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { type KeyAndArgs, keyAndArgs, type Span, spanOf, unitIsBit } from "./span.ts";

const onesOf = Uint8Array.from({ length: 256 }, (_, byte) => {
  let ones = 0;
  for (let rest = byte; rest > 0; rest >>= 1) ones += rest & 1;
  return ones;
});
const nothing: Span = { first: 0, last: -1 };

function parseSpan(args: Args, bytes: number): Span {
  if (args.count === 1) return { first: 0, last: bytes * 8 - 1 };
  if (args.count !== 3 && args.count !== 4) throw syntaxError();
  const start = args.long(1);
  const end = args.long(2);
  if (start < 0 && end < 0 && start > end) return nothing;
  return spanOf(start, end, args.count === 4 && unitIsBit(args, 3), bytes);
}

function countOnes(value: Uint8Array, { first, last }: Span): number {
  if (first > last) return 0;
  const firstByte = Math.floor(first / 8);
  const lastByte = Math.floor(last / 8);
  let ones = 0;
  for (let at = firstByte; at <= lastByte; at++) ones += onesOf[value[at]];
  const before = value[firstByte] & ~(0xff >> (first % 8)) & 0xff;
  const after = value[lastByte] & (0x7f >> (last % 8));
  return ones - onesOf[before] - onesOf[after];
}

export const bitcount = defineCommand<KeyAndArgs>({
  name: "bitcount",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "bitmap",
  since: "2.6.0",
  summary: "Counts the 1 bits of a string or of a range in it",
  complexity: "O(bytes of the range)",
  arguments: "key@0 index?{start:integer end:integer index_unit^7.0.0?{byte=|bit=}}",
  parse: keyAndArgs,
  run({ db }, { key, args }, reply) {
    const value = db.getString(key);
    if (value === null) return reply.integer(0);
    const span = parseSpan(args, value.length);
    db.budget.pay((Math.max(0, span.last - span.first) / 8) * price.examinedByte);
    reply.integer(countOnes(value, span));
  },
});
