/**
 * Generates random commands. Most are valid, with all options, and use few keys, so that they
 * affect each other. Some have invalid numbers, options or argument counts.
 * @module
 */
import { anyCommand } from "./generate/anything.ts";
import { bitmapCommands } from "./generate/bitmaps.ts";
import { geoCommands } from "./generate/geo.ts";
import { hashCommands } from "./generate/hashes.ts";
import { hyperLogLogCommands } from "./generate/hyperloglog.ts";
import { keyCommands } from "./generate/keys.ts";
import { listCommands } from "./generate/lists.ts";
import { setCommands } from "./generate/sets.ts";
import { sortedSetCommands } from "./generate/sortedsets.ts";
import { sortCommands } from "./generate/sorting.ts";
import { streamCommands } from "./generate/streams.ts";
import { stringCommands } from "./generate/strings.ts";
import { Words } from "./generate/words.ts";
import type { Choices } from "./random.ts";

export type Maker = (words: Words) => (string | Buffer)[];

const makers: readonly Maker[] = [
  ...stringCommands,
  ...stringCommands,
  ...bitmapCommands,
  ...keyCommands,
  ...hashCommands,
  ...hashCommands,
  ...listCommands,
  ...listCommands,
  ...setCommands,
  ...setCommands,
  ...sortCommands,
  ...sortedSetCommands,
  ...geoCommands,
  ...streamCommands,
  ...hyperLogLogCommands,
  ...Array.from({ length: 30 }, () => anyCommand),
];

/** Arguments that the servers might parse in different ways. No number is a short lifetime. */
const edges = [
  ...["", "zz", "1 2", "\xff\x80", "\0", "0\0", " 1", "0 ", "\n0", "+0", "-0", "00", "0x10", "1e3"],
  ...["nan", "inf", "-inf", "+inf", "1.5", "-1", "0", "9223372036854775807", "9223372036854775808"],
  ...["-9223372036854775809", "18446744073709551615", "18446744073709551616", "(1", "[a", "-", "+"],
];

/**
 * If mutated, SPOP could remove random members, and lexicographic ranges need equal scores. Entry
 * ids could depend on the clock.
 */
const fixed = /^(spop|zadd (even|\{t\}even)|xadd future) /;

/** One command with its arguments. */
export function randomCommand(choices: Choices): Buffer[] {
  const words = new Words(choices);
  const args = choices
    .of(makers)(words)
    .map((arg) => Buffer.from(arg as string, "latin1"));
  if (fixed.test(`${args[0]} ${args[1]} `)) return args;
  if (choices.once(40)) args.push(Buffer.from(choices.of(["", "zz", "0"])));
  if (choices.once(60) && args.length > 1) args.pop();
  if (choices.once(12)) {
    const at = choices.below(args.length);
    if (at > 0) args[at] = Buffer.from(choices.of(edges), "latin1");
  }
  const name = args[0] as Buffer;
  // Redis truncates such an index to 32 bits, and then changes the wrong element.
  if (`${name}` === "lset" && /^-?\d{10}/.test(`${args[2]}`)) args[2] = Buffer.from("999999999");
  if (choices.once(4)) args[0] = Buffer.from(name.toString("latin1").toUpperCase(), "latin1");
  return args;
}
