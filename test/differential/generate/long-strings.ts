/**
 * Random commands on strings with chunks. Lengths and offsets lie around the places where a string
 * changes its form, or where a chunk ends.
 * @module
 */
import { chunkBytes, shortStringBytesMax } from "../../../src/state/keyspace/pages/chunks.ts";
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

const edges = [
  0,
  shortStringBytesMax,
  shortStringBytesMax,
  ...[1, 2, 3, 5].map((n) => n * chunkBytes),
];

/** Other commands do not use these keys, because LCS would take too long. */
const key = (w: Words): string => w.choices.of(["{t}long1", "{t}long2", "{t}long3"]);

/** 512 bytes past a boundary, a chunk moves out of its leaf. */
function place({ choices }: Words): number {
  return Math.max(0, choices.of(edges) + choices.of([0, 0, 0, 512, 9000]) + choices.below(9) - 4);
}

const signed = (w: Words, n: number): string => `${w.choices.once(4) ? -n : n}`;
const byte = (w: Words): string => signed(w, place(w));
const bit = (w: Words): number => place(w) * 8 + w.choices.below(8);

function value(w: Words): Buffer {
  const unit = w.choices.of([
    Buffer.of(0),
    Buffer.of(255),
    Buffer.concat([w.bytes(), Buffer.of(7)]),
  ]);
  return Buffer.alloc(w.choices.once(2) ? place(w) : w.choices.of([1, 5, 300]), unit);
}

function range(w: Words): string[] {
  const inBits = (): string[] => [signed(w, bit(w)), signed(w, bit(w)), "BIT"];
  return w.choices.of([() => [], () => [byte(w), byte(w)], inBits])();
}

const field = (w: Words): string[] => [w.choices.of(["u1", "u13", "i32", "i64"]), `${bit(w)}`];

export const longStringCommands: readonly Maker[] = [
  (w) => ["set", key(w), value(w), ...w.choices.of([[], [], ["GET"], ["NX"], ["KEEPTTL"]])],
  (w) => ["set", key(w), value(w), w.choices.of(["IFEQ", "IFNE"]), value(w)],
  (w) => ["mset", key(w), value(w), key(w), value(w)],
  (w) => [w.choices.of(["append", "append", "getset"]), key(w), value(w)],
  (w) => ["setrange", key(w), `${place(w)}`, value(w)],
  (w) => ["setbit", key(w), `${bit(w)}`, w.choices.of(["0", "1", "1"])],
  (w) => ["bitfield", key(w), "incrby", ...field(w), "-77", "set", ...field(w), "1"],
  (w) => ["bitfield_ro", key(w), "get", ...field(w), "get", ...field(w)],
  (w) => ["getbit", key(w), `${bit(w)}`],
  (w) => ["getrange", key(w), byte(w), byte(w)],
  (w) => ["bitcount", key(w), ...range(w)],
  (w) => ["bitpos", key(w), w.choices.of(["0", "1"]), ...range(w)],
  (w) => ["bitop", w.choices.of(["and", "xor", "diff", "andor", "one"]), key(w), key(w), key(w)],
  (w) => [w.choices.of(["get", "digest", "strlen", "type", "pfcount", "llen"]), key(w)],
  (w) => [w.choices.of(["getdel", "del", "incr", "getex", "persist", "pexpiretime"]), key(w)],
  (w) => ["expireat", key(w), w.futureSeconds()],
  (w) => ["mget", key(w), key(w)],
  (w) =>
    w.choices.of([
      ["rename", key(w), key(w)],
      ["copy", key(w), key(w), "replace"],
    ]),
];
