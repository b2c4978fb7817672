/**
 * The ends of ranges by score (ZRANGEBYSCORE) and by member (ZRANGEBYLEX), as Redis parses them.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { doubleOf, shortDouble } from "../doubles.ts";

export interface ScoreBound {
  readonly score: number;
  /** `(` before the score: the score itself is outside the range. */
  readonly exclusive: boolean;
}

export interface MemberBound {
  /** "-": before all members. "+": after all members. "": `member` is the bound. */
  readonly end: "-" | "+" | "";
  readonly member: Buffer;
  readonly exclusive: boolean;
}

const openParenthesis = 0x28;
const openBracket = 0x5b;
const none = Buffer.alloc(0);
/** C's isspace. */
const leadingSpace = /^[ \t-\r]+/;

/** Like strtod, which accepts leading space and empty text, and stops at a zero byte. */
function scoreIn(text: string): number {
  const line = text.split("\0", 1)[0];
  return line === "" ? 0 : doubleOf(line.replace(leadingSpace, ""));
}

/** @throws CommandError if argument i is not a score with an optional parenthesis. */
export function scoreBound(args: Args, i: number): ScoreBound {
  const exclusive = args.length(i) > 0 && args.buffer[args.start(i)] === openParenthesis;
  const start = args.start(i) + (exclusive ? 1 : 0);
  const short = shortDouble(args.buffer, start, args.end(i));
  const score = Number.isNaN(short) ? scoreIn(args.text(i).slice(exclusive ? 1 : 0)) : short;
  if (Number.isNaN(score)) throw new CommandError("ERR min or max is not a float");
  return { score, exclusive };
}

/** @throws CommandError if argument i is neither `-` nor `+`, nor starts with `(` or `[`. */
export function memberBound(args: Args, i: number): MemberBound {
  const end = args.beginning(i, 2).replace("\0", "");
  if (end === "-" || end === "+") return { end, member: none, exclusive: true };
  const first = args.length(i) === 0 ? 0 : args.buffer[args.start(i)];
  if (first !== openParenthesis && first !== openBracket)
    throw new CommandError("ERR min or max not valid string range item");
  return { end: "", member: args.bytes(i).subarray(1), exclusive: first === openParenthesis };
}

/** True if the member is not before the range that starts at `min`. */
export function isAbove(min: MemberBound, member: Uint8Array): boolean {
  if (min.end !== "") return min.end === "-";
  return Buffer.compare(member, min.member) >= (min.exclusive ? 1 : 0);
}

/** True if the member is not after the range that ends at `max`. */
export function isBelow(max: MemberBound, member: Uint8Array): boolean {
  if (max.end !== "") return max.end === "+";
  return Buffer.compare(member, max.member) <= (max.exclusive ? -1 : 0);
}
