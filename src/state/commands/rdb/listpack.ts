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
import { ByteWriter, copyBytes } from "../../../base/bytes.ts";
import { Slices } from "../../keyspace/byte-strings.ts";
import { parseInt64 } from "../args.ts";
import { addDecimal } from "./decimals.ts";
import { elementsMax } from "./strings.ts";

const headerBytes = 6;
const end = 0xff;
/** The header's count when there are too many elements to count. */
const uncounted = 0xffff;

const backLengthLimits = [2 ** 7, 2 ** 14, 2 ** 21, 2 ** 28];
const backLengthBytes = (size: number): number => Math.ceil((32 - Math.clz32(size)) / 7);

/** True for an element whose size Redis up to 8.6 encodes differently from later servers. */
export const hasTwoForms = (length: number): boolean =>
  length >= 4096 && backLengthLimits.includes(5 + length + 1);

function integerBytes(value: number): number {
  if ((value | 0) !== value) return 8;
  if (value === (value << 16) >> 16) return 2;
  return value === (value << 8) >> 8 ? 3 : 4;
}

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
    if (length < 64) this.put(0x80 | length);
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
    if (value >= 0 && value < 128) this.put(value);
    else if (value >= -4096 && value < 4096) out.u16(0xc000 | (value & 0x1fff));
    else {
      const bytes = integerBytes(value);
      this.put(bytes === 8 ? 0xf4 : 0xef + bytes);
      const at = out.reserve(bytes);
      if (bytes === 8) out.buffer.writeBigInt64LE(BigInt(exact), at);
      else out.buffer.writeIntLE(value, at, bytes);
    }
    this.endEntry(begin);
  }

  /** Faster than `ByteWriter.u8`, which checks the range. */
  private put(byte: number): void {
    const at = this.out.reserve(1);
    this.out.buffer[at] = byte;
  }

  /** Writes the size of an entry, 7 bits per byte, the lowest bits last. */
  private endEntry(begin: number): void {
    const size = this.out.at - begin;
    for (let left = backLengthBytes(size), mark = 0; left > 0; left--, mark = 0x80)
      this.put(((size >>> (7 * (left - 1))) & 0x7f) | mark);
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

/** Reads the entries of a listpack in order. */
export class ListpackReader {
  /** The current entry if it is a number, otherwise null. Only 8-byte numbers are bigints. */
  number: number | bigint | null = null;
  /** Number of entries that were read. */
  count = 0;
  private readonly bytes: Buffer;
  /** The current string is bytes[start, end). */
  private start = 0;
  private end = 0;
  /** Offset of the next entry. Beyond the bytes if they are invalid. */
  private at = headerBytes;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    const hasHeader = bytes.length > headerBytes && bytes.readUInt32LE(0) === bytes.length;
    if (!hasHeader) this.at = bytes.length;
  }

  /** True if all entries were read, and the listpack is valid. */
  get isComplete(): boolean {
    const { bytes, at } = this;
    if (at !== bytes.length - 1 || bytes[at] !== end) return false;
    const count = bytes.readUInt16LE(4);
    return count === uncounted || count === this.count;
  }

  /** Moves to the next entry. @returns false at the end, or if the entry is invalid. */
  next(): boolean {
    const { bytes, at } = this;
    if (at >= bytes.length || this.count === elementsMax || !this.readEntry()) return false;
    const size = this.end - at;
    // Older servers prefix the largest size of each length with a zero byte.
    const isPadded = size > 127 && bytes[this.end] === 0 && backLengthLimits.includes(size + 1);
    this.at = this.end + (size < 128 ? 1 : backLengthBytes(size)) + (isPadded ? 1 : 0);
    this.count++;
    return true;
  }

  /** Appends the current entry as text. */
  addTo(into: Slices): void {
    if (this.number === null) into.add(this.bytes, this.start, this.end);
    else addDecimal(into, this.number);
  }

  private readEntry(): boolean {
    const { bytes, at } = this;
    const first = bytes[at];
    this.number = first < 0x80 ? first : null;
    if (first < 0xc0) return this.spans(1, first < 0x80 ? 0 : first & 0x3f);
    if (first < 0xf0) {
      const both = (first << 8) | (bytes[at + 1] ?? 0);
      if (first < 0xe0) this.number = (both << 19) >> 19;
      return this.spans(2, first < 0xe0 ? 0 : both & 0x0fff);
    }
    if (first === 0xf0) return this.spans(5, 0) && this.spans(5, bytes.readUInt32LE(at + 1));
    const size = first === 0xf4 ? 8 : first - 0xef;
    if (first > 0xf4 || !this.spans(1, size)) return false;
    this.number = size === 8 ? bytes.readBigInt64LE(at + 1) : bytes.readIntLE(at + 1, size);
    return true;
  }

  /** Sets the range of the entry's data. @returns whether it lies within the listpack. */
  private spans(prefixBytes: number, length: number): boolean {
    this.start = this.at + prefixBytes;
    this.end = this.start + length;
    return this.end <= this.bytes.length;
  }
}

/** Appends all elements. @returns false if the listpack is invalid. */
export function addListpack(bytes: Buffer, into: Slices): boolean {
  const reader = new ListpackReader(bytes);
  while (reader.next()) reader.addTo(into);
  return reader.isComplete;
}

/** All elements; null if the listpack is invalid. */
export function decodeListpack(bytes: Buffer): Buffer[] | null {
  const found = new Slices();
  return addListpack(bytes, found) ? found.toBuffers() : null;
}
