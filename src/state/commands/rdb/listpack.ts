/**
 * Listpacks, in which Redis 7.0 stores small hashes and sorted sets and the nodes of lists
 * (listpack.c): `total bytes u32 | count u16 | entries | 0xff`, little-endian. An entry is followed
 * by its own size, so that it can be read backwards.
 *
 *     0xxxxxxx            number below 128
 *     110xxxxx + 1 byte   signed number of 13 bits
 *     f1, f2, f3, f4      signed number of 2, 3, 4 or 8 bytes
 *     10xxxxxx            string below 64 bytes
 *     1110xxxx + 1 byte   string below 4096 bytes
 *     f0 + u32            string
 * @module
 */
import { ByteWriter } from "../../../base/bytes.ts";
import { copyBytes } from "../../keyspace/pages/page/layout.ts";
import { parseInt64 } from "../args.ts";
import { elementsMax, RdbReader } from "./strings.ts";

const headerBytes = 6;
const end = 0xff;
/** The header's count when there are too many elements to count. */
const uncounted = 0xffff;

const backLengthLimits = [2 ** 7, 2 ** 14, 2 ** 21, 2 ** 28];
const backLengthBytes = (size: number): number => Math.ceil((32 - Math.clz32(size)) / 7);

/** True for an element whose size Redis up to 8.6 encodes differently from later servers. */
export const hasTwoForms = (length: number): boolean =>
  length >= 4096 && backLengthLimits.includes(5 + length + 1);

/** Builds a sequence of listpacks. */
export class ListpackWriter {
  private readonly out: ByteWriter;
  private count = 0;

  constructor(bytes = 256) {
    this.out = new ByteWriter(bytes);
    this.out.reserve(headerBytes);
  }

  /** Size of the listpack so far, including its terminator. */
  get bytes(): number {
    return this.out.at + 1;
  }

  /** Adds source[start, end), as a number if it is one. */
  readonly add = (source: Buffer, start = 0, end = source.length): void => {
    const integer = parseInt64(source, start, end);
    if (integer !== null) {
      this.integer(integer);
      return;
    }
    const { out } = this;
    const begin = out.at;
    const length = end - start;
    if (length < 64) out.u8(0x80 | length);
    else if (length < 4096) out.u16(0xe000 | length);
    else {
      out.u8(0xf0).reserve(4);
      out.buffer.writeUInt32LE(length, begin + 1);
    }
    const at = out.reserve(length);
    copyBytes(out.buffer, at, source, start, end);
    this.endEntry(begin);
  };

  integer(exact: number | bigint): void {
    const { out } = this;
    const begin = out.at;
    const value = Number(exact);
    if (value >= 0 && value < 128) out.u8(value);
    else if (value >= -4096 && value < 4096) out.u16(0xc000 | (value & 0x1fff));
    else {
      const bytes = [2, 3, 4].find((n) => value >= -(2 ** (8 * n - 1)) && value < 2 ** (8 * n - 1));
      const at = out.u8(0xef + (bytes ?? 5)).reserve(bytes ?? 8);
      if (bytes === undefined) out.buffer.writeBigInt64LE(BigInt(exact), at);
      else out.buffer.writeIntLE(value, at, bytes);
    }
    this.endEntry(begin);
  }

  /** Writes the size of an entry, 7 bits per byte, the lowest bits last. */
  private endEntry(begin: number): void {
    const size = this.out.at - begin;
    for (let left = backLengthBytes(size), mark = 0; left > 0; left--, mark = 0x80)
      this.out.u8(((size >>> (7 * (left - 1))) & 0x7f) | mark);
    this.count++;
  }

  /**
   * Finishes the listpack and starts the next one. @returns a view that is valid until the next
   * entry.
   */
  take(): Buffer {
    const pack = this.out.u8(end).view();
    pack.writeUInt32LE(pack.length, 0);
    pack.writeUInt16LE(Math.min(this.count, uncounted), 4);
    this.out.at = headerBytes;
    this.count = 0;
    return pack;
  }
}

/** The listpack of these values. */
export function listpackOf(values: readonly Buffer[]): Buffer {
  const writer = new ListpackWriter();
  for (const value of values) writer.add(value);
  return writer.take();
}

/** A little-endian signed number of 1 to 4 or 8 bytes, as text. */
export function integerText(bytes: Buffer): Buffer {
  const { length } = bytes;
  return Buffer.from(String(length === 8 ? bytes.readBigInt64LE(0) : bytes.readIntLE(0, length)));
}

/** Cached strings for the numbers that take one byte. Elements are never modified. */
const smallTexts = Array.from({ length: 0x80 }, (_, n) => Buffer.from(String(n)));

function readEntry(reader: RdbReader, first: number): Buffer | null {
  if (first < 0x80) return smallTexts[first];
  if (first < 0xc0) return reader.take(first & 0x3f);
  if (first < 0xf0) {
    const second = reader.byte();
    if (second === undefined) return null;
    if (first >= 0xe0) return reader.take(((first & 0x0f) << 8) | second);
    return Buffer.from(String((((first << 8) | second) << 19) >> 19));
  }
  if (first === 0xf0) {
    const length = reader.take(4);
    return length && reader.take(length.readUInt32LE(0));
  }
  const size = [2, 3, 4, 8][first - 0xf1];
  const bytes = size === undefined ? null : reader.take(size);
  return bytes && integerText(bytes);
}

/** All elements; null if the listpack is invalid. */
export function decodeListpack(bytes: Buffer): Buffer[] | null {
  if (bytes.length <= headerBytes || bytes.readUInt32LE(0) !== bytes.length) return null;
  const reader = new RdbReader(bytes, headerBytes);
  const found: Buffer[] = [];
  for (;;) {
    const start = reader.at;
    const first = reader.byte();
    if (first === undefined) return null;
    if (first === end) break;
    const entry = readEntry(reader, first);
    const size = reader.at - start;
    // Older servers prefix the largest size of each length with a zero byte.
    const isPadded = size > 127 && bytes[reader.at] === 0 && backLengthLimits.includes(size + 1);
    reader.at += backLengthBytes(size) + Number(isPadded);
    if (entry === null) return null;
    if (found.push(entry) > elementsMax) return null;
  }
  const count = bytes.readUInt16LE(4);
  return reader.at === bytes.length && (count === uncounted || count === found.length)
    ? found
    : null;
}
