/**
 * BITCOUNT key [start [end [BYTE | BIT]]]
 *
 * Reply: the number of set bits in the string or in the range.
 * https://redis.io/docs/latest/commands/bitcount/
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { StringView } from "../../keyspace/collections.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { byteOf } from "./offset.ts";
import { type GivenRange, type Span, spanOf, unitIsBit } from "./span.ts";
import { countOnes, onesOf } from "./words.ts";

const nothing: Span = { first: 0, last: -1 };

interface Parsed extends GivenRange {
  readonly key: Buffer;
}

function parse(args: Args): Parsed {
  if (args.count > 4) throw syntaxError();
  // Only Valkey accepts a start without an end.
  const start =
    args.count > 1 ? args.long(1, args.count === 2 ? syntaxError().message : undefined) : 0;
  const end = args.count > 2 ? args.long(2) : -1;
  return { key: args.bytes(0), start, end, bits: args.count === 4 && unitIsBit(args, 3) };
}

function onesInSpan(value: StringView, { first, last }: Span): number {
  if (first > last) return 0;
  const from = byteOf(first);
  const to = byteOf(last) + 1;
  let ones = 0;
  value.visit(from, to, (piece, offset) => {
    ones += countOnes(piece);
    if (offset === from) ones -= onesOf(piece[0] & ~(0xff >> (first % 8)));
    if (offset + piece.length === to)
      ones -= onesOf(piece[piece.length - 1] & (0x7f >> (last % 8)));
  });
  return ones;
}

export const bitcount = defineCommand<Parsed>({
  name: "bitcount",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "bitmap",
  since: "2.6.0",
  summary: "Counts the 1 bits in a string or in a range of it",
  complexity: "O(bytes of the range)",
  arguments: "key@0 range?{start:integer end:integer unit^7.0.0?{byte=|bit=}}",
  parse,
  run({ db }, call, reply) {
    const { key, start, end } = call;
    const value = db.string(key);
    const span = start < 0 && end < 0 && start > end ? nothing : spanOf(call, value.length);
    db.budget.pay((Math.max(0, span.last - span.first) / 8) * price.examinedByte);
    reply.integer(onesInSpan(value, span));
  },
});
