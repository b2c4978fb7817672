/**
 * Random HyperLogLog commands. Only their own keys get the dense encoding, because LCS of two
 * values of 12 KiB would take too long.
 * @module
 */
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

const own = (w: Words): string => w.choices.of(["p1", "p2", "{t}p"]);
const any = (w: Words): string | Buffer => (w.choices.once(8) ? w.key() : own(w));
/** Few or many elements, so that some values become too long for the sparse encoding. */
const elements = (w: Words): string[] => {
  const count = w.choices.once(4) ? w.choices.below(400) : w.choices.below(5);
  return w.choices.list(count, () => `${w.choices.below(20_000)}`);
};

export const hyperLogLogCommands: readonly Maker[] = [
  (w) => ["pfadd", own(w), ...elements(w)],
  (w) => ["pfadd", own(w), w.value()],
  // One element, because Redis keeps the changes of a command that finds a corrupted value.
  (w) => ["pfadd", w.key(), w.value()],
  (w) => ["pfcount", any(w)],
  (w) => ["pfcount", ...w.choices.list(1 + w.choices.below(4), () => any(w))],
  (w) => ["pfmerge", own(w), ...w.choices.list(w.choices.below(4), () => any(w))],
  (w) => ["pfdebug", w.choices.of(["encoding", "DECODE", "decode", "foo"]), any(w)],
  (w) => ["pfdebug", w.choices.once(8) ? w.choices.of(["todense", "GETREG"]) : "decode", own(w)],
  (w) => [w.choices.of(["get", "get", "del", "strlen"]), own(w)],
];
