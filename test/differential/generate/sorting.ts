/**
 * Random SORT and SORT_RO. Redis does not specify the order of equal strings, so ALPHA and BY
 * together are never stored or limited.
 * @module
 */
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

/** Names of strings, of hashes with their fields, and patterns that name no key. */
const patterns = ["*", "a*", "h*->a", "h*->1", "{t}*->a", "x*->", "#", "nosort", ""];

const pattern = (w: Words): string => w.choices.of(patterns);
/** Keys with numbers only. Most elements elsewhere have no numeric order. */
const numbers = { list: "n:list", set: "n:set" };
const source = (w: Words): string | Buffer =>
  w.choices.once(2)
    ? w.choices.of([numbers.list, numbers.set])
    : w.keyOf(w.choices.of(["list", "set", "zset"]));
const number = (w: Words): string =>
  w.choices.once(4)
    ? w.choices.of(["0.5", "-1e3", "0x1f", "007", "inf", "+2", "9223372036854775807"])
    : String(w.choices.below(40) - 10);
const limit = (w: Words): string =>
  w.choices.once(10) ? w.integer() : String(w.choices.below(8) - 1);

function sorting(w: Words): (string | Buffer)[] {
  const alpha = w.choices.once(2);
  const by = w.choices.once(2);
  return [
    ...(alpha ? ["Alpha"] : []),
    ...(by ? ["by", pattern(w)] : []),
    ...w.options(
      3,
      () => (alpha && by ? [] : ["LIMIT", limit(w), limit(w)]),
      () => ["GET", pattern(w), "get", "#"],
      () => [w.choices.of(["ASC", "desc", "DESC"])],
      () => (alpha && by ? [] : ["store", w.keyOf("list")]),
      () => (w.choices.once(8) ? [w.choices.of(["by", "LIMIT", "get", "store", "zz"])] : []),
    ),
  ];
}

export const sortCommands: readonly Maker[] = [
  (w) => ["rpush", numbers.list, ...w.choices.list(3, () => number(w))],
  (w) => ["sadd", numbers.set, ...w.choices.list(3, () => number(w))],
  () => ["ltrim", numbers.list, "-20", "-1"],
  (w) => ["sort", source(w), ...sorting(w)],
  (w) => ["sort", source(w), ...sorting(w)],
  (w) => ["sort", w.key(), ...sorting(w)],
  (w) => ["sort_ro", source(w), ...sorting(w)],
];
