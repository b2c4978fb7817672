/**
 * Validates JSON (RFC 8259) and converts it to the canonical text in which documents are stored.
 * That is the text that JSON.GET returns in Redis:
 *
 * - There is no white space, and a string has only the escapes that it needs.
 * - An integer from -2^63 to 2^64 - 1 keeps its digits. Any other number is a double, and has the
 *   form of `doubleText`.
 * - Members keep their order. A repeated name keeps its first position and its last value.
 *
 * Hazard: `JSON.parse` rounds large integers, turns 1.0 into 1 and reorders numeric names, so this
 * parser works on bytes. Its errors are worded as in Redis, and contain no part of the input.
 * @module
 */

import { isUtf8 } from "node:buffer";
import { type Budget, jsonPrice, price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { TextBuilder } from "./builder.ts";
import { argumentDepthMax, documentBytesMax, limitError } from "./limits.ts";
import { compareNames, keepMember, type Member, sortedByName } from "./members.ts";
import {
  backslash,
  closeArray,
  closeObject,
  colon,
  comma,
  dot,
  isDigit,
  minus,
  openArray,
  openObject,
  quote,
  zero,
} from "./text.ts";
import { doubleText, escapedBytes, escapes, hexValue, startsNumber } from "./values.ts";

const lineFeed = 0x0a;
const space = 0x20;
const plus = 0x2b;
const slash = 0x2f;
const letterE = 0x65;
const letterU = 0x75;
const lowerCaseBit = 0x20;
const words = new Map(["true", "false", "null"].map((word) => [word.charCodeAt(0), word]));

/** Every integer with this many characters fits into 64 bits, and none with more than 20. */
const safeIntegerChars = 18;
const integerCharsMax = 20;
/** A decimal with at most 15 digits is the shortest text of the nearest double. */
const exactDecimalChars = 16;
/** In an object with at most this many members, comparing all pairs is faster than sorting. */
const pairedMembersMax = 8;

/**
 * @param depthMax - Maximum number of nested arrays and objects.
 * @throws CommandError for invalid JSON, or if the result would be too large; OverBudget.
 */
export function canonicalText(input: Buffer, budget: Budget, depthMax = argumentDepthMax): Buffer {
  budget.pay(price.search + input.length * jsonPrice.parsedByte);
  if (!isUtf8(input)) throw new CommandError("ERR Couldn't parse as UTF-8 string");
  return new Parser(input, budget, depthMax).document();
}

class Parser {
  private readonly input: Buffer;
  private readonly budget: Budget;
  private readonly depthMax: number;
  private readonly out: TextBuilder;
  private at = 0;

  constructor(input: Buffer, budget: Budget, depthMax: number) {
    this.input = input;
    this.budget = budget;
    this.depthMax = depthMax;
    this.out = new TextBuilder(budget, input.length + 32);
  }

  document(): Buffer {
    this.value(0);
    if (this.peek() >= 0) this.fail("trailing characters");
    return this.out.finish();
  }

  /** @param consumed - The number of bytes up to and including the offending one. */
  private fail(problem: string, consumed = this.at + 1): never {
    const { input } = this;
    const end = Math.min(consumed, input.length);
    let line = 1;
    let lineStart = 0;
    for (let at = 0; at < end; at++) {
      if (input[at] !== lineFeed) continue;
      line++;
      lineStart = at + 1;
    }
    throw new CommandError(`${problem} at line ${line} column ${end - lineStart}`);
  }

  /** Skips white space. @returns the next byte, or -1 at the end. */
  private peek(): number {
    const { input } = this;
    for (; this.at < input.length; this.at++) {
      const byte = input[this.at];
      if (byte !== space && byte !== lineFeed && byte !== 0x09 && byte !== 0x0d) return byte;
    }
    return -1;
  }

  /** Like `peek`, where the input must continue. @param what - The unfinished construct. */
  private expectMore(what: string): number {
    const byte = this.peek();
    return byte < 0 ? this.fail(`EOF while parsing ${what}`) : byte;
  }

  /** Copies the byte that `peek` has returned. */
  private take(): void {
    this.out.byte(this.input[this.at++]);
  }

  private value(depth: number): void {
    this.budget.pay(price.comparison);
    const byte = this.expectMore("a value");
    if (byte === quote) this.string();
    else if (startsNumber(byte)) this.number();
    else if (byte !== openArray && byte !== openObject) this.word(byte);
    else if (depth >= this.depthMax) this.fail("recursion limit exceeded");
    else if (byte === openArray) this.array(depth + 1);
    else this.object(depth + 1);
  }

  private word(first: number): void {
    const word = words.get(first) ?? this.fail("expected value");
    for (let n = 0; n < word.length; n++) {
      if (this.at === this.input.length) this.fail("EOF while parsing a value");
      if (this.input[this.at] !== word.charCodeAt(n)) this.fail("expected ident");
      this.take();
    }
  }

  /** Copies a comma if another child follows. @returns false before the closing bracket. */
  private hasNext(close: number, what: string, isFirst: boolean): boolean {
    const byte = this.expectMore(what);
    if (byte === close) return false;
    if (isFirst) return true;
    if (byte !== comma) this.fail(`expected \`,\` or \`${String.fromCharCode(close)}\``);
    this.take();
    if (this.expectMore("a value") === close) this.fail("trailing comma");
    return true;
  }

  private array(depth: number): void {
    this.take();
    for (let count = 0; this.hasNext(closeArray, "a list", count === 0); count++) this.value(depth);
    this.take();
  }

  private object(depth: number): void {
    const { out } = this;
    const members: Member[] = [];
    this.take();
    while (this.hasNext(closeObject, "an object", members.length === 0)) {
      if (this.peek() !== quote) this.fail("key must be a string");
      const from = out.length;
      this.string();
      if (this.expectMore("an object") !== colon) this.fail("expected `:`");
      this.take();
      const start = out.length;
      this.value(depth);
      keepMember(members, { from, start, end: out.length }, this.budget);
    }
    if (mayRepeatNames(out.buffer, members)) dropRepeatedNames(out, members);
    this.take();
  }

  private string(): void {
    const { input, out } = this;
    let start = this.at++;
    for (;;) {
      let { at } = this;
      while (at < input.length && isPlain(input[at])) at++;
      this.at = at + 1;
      if (at === input.length) this.fail("EOF while parsing a string");
      if (input[at] < space)
        this.fail("control character (\\u0000-\\u001F) found while parsing a string", this.at);
      if (input[at] === quote) break;
      out.add(input, start, at);
      this.escape();
      start = this.at;
    }
    out.add(input, start, this.at);
  }

  private stringByte(): number {
    if (this.at === this.input.length) this.fail("EOF while parsing a string");
    return this.input[this.at++];
  }

  /** Converts the escape whose backslash has been read. */
  private escape(): void {
    const letter = this.stringByte();
    if (letter === letterU) this.character(this.codePoint());
    else if (letter === slash) this.character(slash);
    else this.character(escapedBytes[letter] || this.fail("invalid escape", this.at));
  }

  private codeUnit(): number {
    let unit = 0;
    for (let n = 0; n < 4; n++) unit = 16 * unit + hexValue(this.stringByte());
    return Number.isNaN(unit) ? this.fail("invalid escape", this.at) : unit;
  }

  private codePoint(): number {
    const unpaired = "lone leading surrogate in hex escape";
    const high = this.codeUnit();
    if (high < 0xd800 || high > 0xdfff) return high;
    if (high >= 0xdc00) this.fail(unpaired, this.at);
    if (this.stringByte() !== backslash || this.stringByte() !== letterU)
      this.fail("unexpected end of hex escape", this.at);
    const low = this.codeUnit();
    if (low < 0xdc00 || low > 0xdfff) this.fail(unpaired, this.at);
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
  }

  /** Writes a code point as UTF-8 (RFC 3629), or as its escape. */
  private character(point: number): void {
    const { out } = this;
    if (point < 0x80) {
      const escaped = escapes[point];
      if (escaped === undefined) out.byte(point);
      else out.add(escaped);
      return;
    }
    const following = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    out.byte(((0xff80 >> following) & 0xff) | (point >> (6 * following)));
    for (let n = following - 1; n >= 0; n--) out.byte(0x80 | ((point >> (6 * n)) & 0x3f));
  }

  /** Skips one or more digits. */
  private digits(): void {
    const { input } = this;
    let { at } = this;
    if (at === input.length) this.fail("EOF while parsing a value");
    if (!isDigit(input[at])) this.fail("invalid number");
    while (at < input.length && isDigit(input[at])) at++;
    this.at = at;
  }

  private number(): void {
    const { input } = this;
    const start = this.at;
    if (input[start] === minus) this.at++;
    const first = this.at;
    this.digits();
    if (input[first] === zero && this.at > first + 1) this.fail("invalid number", first + 2);
    const integerEnd = this.at;
    if (input[this.at] === dot) {
      this.at++;
      this.digits();
    }
    const decimalEnd = this.at;
    if ((input[this.at] | lowerCaseBit) === letterE) {
      this.at++;
      if (input[this.at] === minus || input[this.at] === plus) this.at++;
      this.digits();
    }
    const end = this.at;
    const isCanonical =
      end === integerEnd
        ? this.isInteger(start, first, end)
        : end === decimalEnd && isShortDecimal(input, first, end);
    if (isCanonical) this.out.add(input, start, end);
    else this.double(start, end);
  }

  /** True if the digits at `first` fit into 64 bits. "-0" is a double. */
  private isInteger(start: number, first: number, end: number): boolean {
    if (end - start <= safeIntegerChars) return start === first || this.input[first] !== zero;
    if (end - start > integerCharsMax) return false;
    this.budget.pay(jsonPrice.conversion);
    const value = BigInt(this.input.toString("latin1", start, end));
    return value >= -(2n ** 63n) && value < 2n ** 64n;
  }

  private double(start: number, end: number): void {
    if (end - start > documentBytesMax) throw limitError("JSON_TOO_LARGE");
    this.budget.pay(jsonPrice.conversion + (end - start) * price.textByte);
    const value = Number(this.input.toString("latin1", start, end));
    if (!Number.isFinite(value)) this.fail("number out of range", end);
    this.out.ascii(doubleText(value));
  }
}

const isPlain = (byte: number): boolean => byte >= space && byte !== quote && byte !== backslash;

/** True if a number with a fraction is certain to be canonical, which saves two conversions. */
function isShortDecimal(input: Buffer, first: number, end: number): boolean {
  if (end - first > exactDecimalChars) return false;
  if (input[end - 1] === zero) return input[end - 2] === dot;
  if (input[first] !== zero) return true;
  // Below 0.00001, the canonical text has an exponent.
  for (let at = first + 2; at < first + 7; at++) if (input[at] !== zero) return true;
  return false;
}

function mayRepeatNames(text: Buffer, members: readonly Member[]): boolean {
  if (members.length > pairedMembersMax) return true;
  for (let one = 1; one < members.length; one++)
    for (let other = 0; other < one; other++)
      if (compareNames(text, members[one], text, members[other]) === 0) return true;
  return false;
}

/** Rewrites the members at the end of `out` if they repeat a name. */
function dropRepeatedNames(out: TextBuilder, members: readonly Member[]): void {
  const { buffer, budget } = out;
  const sorted = sortedByName(buffer, members, budget);
  const hasSameName = (one: number, other: number): boolean =>
    other < sorted.length && compareNames(buffer, sorted[one], buffer, sorted[other]) === 0;
  if (!sorted.some((_, n) => hasSameName(n, n + 1))) return;
  budget.pay(members.length * price.kept);
  /** The last member with each name, keyed by the first one. */
  const winners = new Map<Member, Member>();
  for (let first = 0, last = 0; first < sorted.length; first = ++last) {
    while (hasSameName(first, last + 1)) last++;
    winners.set(sorted[first], sorted[last]);
  }
  const rewritten = new TextBuilder(budget, out.length - members[0].from);
  for (const member of members) {
    const winner = winners.get(member);
    if (winner === undefined) continue;
    if (rewritten.length > 0) rewritten.byte(comma);
    rewritten.add(buffer, winner.from, winner.end);
  }
  out.length = members[0].from;
  out.add(rewritten.finish());
}
