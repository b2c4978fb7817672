/**
 * BITPOS key bit [start [end [BYTE | BIT]]]
 *
 * Reply: the position of the first bit with the value `bit`, or -1. Without an explicit end the
 * string is treated as padded with zero bits. https://redis.io/docs/latest/commands/bitpos/
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { StringView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { chunkBytes } from "../../keyspace/pages/chunks.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { byteOf } from "./offset.ts";
import { type GivenRange, type Span, spanOf, unitIsBit } from "./span.ts";

interface Parsed extends GivenRange {
  readonly key: Buffer;
  readonly bit: number;
  readonly hasEnd: boolean;
}

function parse(args: Args): Parsed {
  const bit = args.long(1);
  if (bit !== 0 && bit !== 1) throw new CommandError("ERR The bit argument must be 1 or 0.");
  if (args.count > 5) throw syntaxError();
  const start = args.count > 2 ? args.long(2) : 0;
  const bits = args.count === 5 && unitIsBit(args, 4);
  const hasEnd = args.count > 3;
  return { key: args.bytes(0), bit, start, end: hasEnd ? args.long(3) : -1, bits, hasEnd };
}

const shortestBlock = 128;
/** Each comparison is a call into Node, so long blocks are tried first. */
const blockSizes = [chunkBytes, 2048, shortestBlock];
const blocks = [Buffer.alloc(chunkBytes, 0x00), Buffer.alloc(chunkBytes, 0xff)];

/** Offset of the first byte from `start` on that differs from `skipped`, but at most `last`. */
function skipBytes(value: Buffer, skipped: 0x00 | 0xff, start: number, last: number): number {
  const block = blocks[skipped & 1];
  let at = start;
  for (const size of blockSizes)
    while (last - at >= shortestBlock && value[at] === skipped) {
      const bytes = Math.min(size, last - at);
      if (block.compare(value, at, at + bytes, 0, bytes) !== 0) break;
      at += bytes;
    }
  while (at < last && value[at] === skipped) at++;
  return at;
}

/** Position of the first bit with this value, or -1. */
function findIn(value: Buffer, bit: number, first: number, last: number): number {
  const skipped = bit === 1 ? 0x00 : 0xff;
  for (let at = first; at <= last; at++) {
    if (at % 8 === 0) at = 8 * skipBytes(value, skipped, at / 8, byteOf(last));
    if (((value[byteOf(at)] >> (7 - (at % 8))) & 1) === bit) return at;
  }
  return -1;
}

function find(value: StringView, bit: number, { first, last }: Span): number {
  let found = -1;
  value.visit(byteOf(first), byteOf(last) + 1, (piece, offset) => {
    const base = offset * 8;
    const end = Math.min(last - base, piece.length * 8 - 1);
    const own = findIn(piece, bit, Math.max(0, first - base), end);
    if (own >= 0) found = base + own;
    return own < 0;
  });
  return found;
}

export const bitpos = defineCommand<Parsed>({
  name: "bitpos",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "bitmap",
  since: "2.8.7",
  summary: "Finds the position of the first 0 or 1 bit",
  complexity: "O(bytes of the range)",
  arguments:
    "key@0 bit:integer range?{start:integer end-unit-block?{end:integer unit^7.0.0?{byte=|" +
    "bit=}}}",
  parse,
  run({ db }, call, reply) {
    const { key, bit, hasEnd } = call;
    const value = db.string(key);
    if (!value.exists) {
      reply.integer(bit === 1 ? -1 : 0);
      return;
    }
    const span = spanOf(call, value.length);
    const found = find(value, bit, span);
    const bits = Math.max(0, (found < 0 ? span.last : found) - span.first);
    db.budget.pay((bits / 8) * 2 * price.examinedByte);
    const continued = bit === 0 && !hasEnd && span.first <= span.last;
    reply.integer(found < 0 && continued ? value.length * 8 : found);
  },
});
