/**
 * Numbers and texts at the limits of their types, and random changes of bytes.
 * @module
 */
import type { Choices } from "../../differential/random.ts";

const powers = [7, 8, 14, 15, 16, 20, 24, 29, 31, 32, 48, 53, 62, 63, 64];

/** A power of two at the limit of some type, or a number next to it. */
export function edge(c: Choices): bigint {
  const value = 2n ** BigInt(c.of(powers)) + BigInt(c.below(5) - 2);
  return c.once(3) ? -value : value;
}

export function integer(c: Choices): string {
  if (c.once(3)) return String(edge(c));
  return String(c.once(4) ? c.below(2000) - 1000 : c.below(8) - 2);
}

const doubles = `0 -0 1.5 -1.5 inf -inf +inf nan 1e308 -1e308 1.7976931348623157e308 5e-324 1e-400
1e400 1e4932 1e-4951 0x1p1023 1e999999999 1e-999999999 0e999999999999 85.05112878 -85.05112878 180
-180 90 0.001 6372797.5 40075017`.split(/\s/);

export function double(c: Choices): string {
  if (c.once(40)) return `${c.of(["", "0.", "1e"])}${c.of(["9", "0"]).repeat(c.of([400, 6000]))}`;
  return c.once(3) ? integer(c) : c.of(doubles);
}

/** Sizes at which an encoding, a page or a buffer ends. */
const sizes = [44, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16_384];
const longSizes = [65_536, 65_536, 98_112, 262_144, 1_048_576];

export function randomBytes(c: Choices, length: number): string {
  return String.fromCharCode(...c.list(length, () => c.below(256)));
}

export function longText(c: Choices): string {
  const length = c.of(c.once(25) ? longSizes : sizes) + c.below(5) - 2;
  const unit = c.once(3) ? randomBytes(c, 61) : c.of(["a", "ab", "\0", "\xff", "9", "\r\n", "*"]);
  return "".padEnd(length, unit);
}

export function pattern(c: Choices): string {
  const parts = ["*", "?", "a", "a*", "*a", "[", "]", "[^", "[a-z]", "\\", "-", "{t}", "->", "\0"];
  const text = c.list(1 + c.below(5), () => c.of(parts)).join("");
  return c.once(6) ? `${text.repeat(c.of([30, 1000, 20_000]))}b` : text;
}

/** Bytes that mark a length, an encoding or an end in one of the formats. */
const marks = ["\0", "\x01", "\x7f", "\x80", "\x81", "\xc3", "\xf4", "\xfe", "\xff", "\r\n", "-"];
const wideMarks = ["\xff\xff", "\xff\xff\xff\xff", "\x7f\xff\xff\xff", "\xff\xff\xff\x7f"];

function changeOnce(c: Choices, bytes: string): string {
  const at = c.below(c.once(2) ? Math.min(bytes.length, 16) : bytes.length);
  const replace = (count: number, by: string): string =>
    bytes.slice(0, at) + by + bytes.slice(at + count);
  const overwrite = (by: string): string => replace(by.length, by);
  const byte = (value: number): string => overwrite(String.fromCharCode(value & 255));
  return c.of([
    () => byte(bytes.charCodeAt(at) ^ (1 << c.below(8))),
    () => byte(bytes.charCodeAt(at) + c.of([1, -1])),
    () => overwrite(c.of(marks)),
    () => overwrite(c.of(wideMarks)),
    () => replace(0, c.of(marks)),
    () => replace(0, bytes.slice(at, at + 1 + c.below(40))),
    () => replace(1 + c.below(8), ""),
    () => bytes.slice(0, at),
  ])();
}

/** Changes, adds or removes bytes at one to three places. */
export function mutate(c: Choices, bytes: string): string {
  let changed = changeOnce(c, bytes);
  for (let n = 0; n < 2 && c.once(3); n++) changed = changeOnce(c, changed);
  return changed;
}

export const textOf = (bytes: string | Buffer): string =>
  typeof bytes === "string" ? bytes : bytes.toString("latin1");
export const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

/** The lowest `width` bytes of a number, the least significant one first. */
export function littleEndian(value: number | bigint, width: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt.asUintN(64, BigInt(value)));
  return bytes.toString("latin1", 0, width);
}

export const bigEndian = (value: number | bigint, width: number): string =>
  [...littleEndian(value, width)].reverse().join("");
