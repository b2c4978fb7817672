/**
 * Lengths and strings of Redis's RDB format (rdb.c of Redis 7.0). Numbers are stored as integers,
 * and long strings are compressed. Hazard: RESTORE receives untrusted data, so every length is
 * checked before use.
 * @module
 */

import { ByteWriter, copyBytes } from "../../../base/bytes.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import type { Slices } from "../../keyspace/byte-strings.ts";
import { asBuffer } from "../../keyspace/types/view.ts";
import { parseInt64 } from "../args.ts";
import { stringBytesMax } from "../limits.ts";
import { addDecimal } from "./decimals.ts";
import { lzfCompress, lzfDecompress } from "./lzf.ts";

/**
 * Maximum memory for the decoded values of a payload. Without a limit, compressed data could expand
 * to any size.
 */
export const decodedBytesMax = 2 ** 30;
/**
 * Maximum number of elements in one compact encoding. More would not fit into `decodedBytesMax`.
 */
export const elementsMax = decodedBytesMax / commandPrice.restoredElement;

const integerBytesMax = 11;
const compressedFrom = 21;
/** The marker of a compressed string, plus two lengths. */
const packedHeaderBytesMax = 11;

/** Appends values in RDB format. */
export class RdbWriter extends ByteWriter {
  length(length: number): this {
    if (length < 1 << 6) return this.u8(length);
    return length < 1 << 14 ? this.u16(0x4000 | length) : this.u8(0x80).u32(length);
  }

  /** Writes source[start, end): as a number, compressed, or as it is. */
  string(source: Buffer, start = 0, end = source.length): this {
    const length = end - start;
    if (length <= integerBytesMax && this.integer(Number(parseInt64(source, start, end) ?? NaN)))
      return this;
    const begin = this.reserve(packedHeaderBytesMax + length);
    const { buffer } = this;
    const from = begin + packedHeaderBytesMax;
    const to =
      length < compressedFrom
        ? -1
        : lzfCompress(source, start, end, buffer, from, from + length - 4);
    this.at = begin;
    if (to < 0) copyBytes(buffer, this.length(length).reserve(length), source, start, end);
    else
      buffer.copyWithin(
        this.u8(0xc3)
          .length(to - from)
          .length(length)
          .reserve(to - from),
        from,
        to,
      );
    return this;
  }

  /** @returns false unless the number fits into 32 bits. */
  private integer(value: number): boolean {
    if ((value | 0) !== value) return false;
    const form = value === (value << 24) >> 24 ? 0 : value === (value << 16) >> 16 ? 1 : 2;
    const at = this.u8(0xc0 + form).reserve(1 << form);
    this.buffer.writeIntLE(value, at, 1 << form);
    return true;
  }
}

/** For single values. A new writer would cost more than a short one. */
const shared = new RdbWriter(4096);

function sharedWriter(): RdbWriter {
  shared.at = 0;
  return shared;
}

export const encodeLength = (length: number): Buffer => sharedWriter().length(length).finish();

/** A 64-bit length, which Redis also uses for other numbers. */
export function encodeLong(value: bigint): Buffer {
  if (value <= 0xffff_ffffn) return encodeLength(Number(value));
  const long = Buffer.alloc(9, 0x81);
  long.writeBigUInt64BE(value, 1);
  return long;
}

export function encodeString(value: Uint8Array): Buffer {
  const bytes = packedHeaderBytesMax + value.length;
  const writer = bytes > shared.buffer.length ? new RdbWriter(bytes) : sharedWriter();
  writer.string(asBuffer(value));
  return writer === shared ? writer.finish() : writer.view();
}

/** Reads values in sequence. If the data is invalid, a method returns null, or -1 for a length. */
export class RdbReader {
  protected bytes: Buffer;
  /** Offset of the next value. */
  at: number;
  /** Remaining memory allowance for further values, in bytes. */
  room: number;
  /** Bytes that `skipString` would have decompressed. */
  unpacked = 0;
  /** Names a value that was refused for a reason that its sender may want to know. */
  problem: string | undefined;

  constructor(bytes: Buffer, at: number, room = decodedBytesMax) {
    this.bytes = bytes;
    this.at = at;
    this.room = room;
  }

  /** Counts decoded elements. @returns false if together they use too much memory. */
  admits(count: number, bytes = 0): boolean {
    this.room -= count * commandPrice.restoredElement + bytes;
    return this.room >= 0;
  }

  /** The next `count` bytes; null if there are fewer. */
  take(count: number): Buffer | null {
    if (count > this.bytes.length - this.at) return null;
    this.at += count;
    return this.bytes.subarray(this.at - count, this.at);
  }

  /** The next byte; undefined at the end. */
  byte(): number | undefined {
    return this.at < this.bytes.length ? this.bytes[this.at++] : undefined;
  }

  /** Reads a length. -1 if it is invalid or an encoding. */
  length(): number {
    const first = this.byte() ?? 0xff;
    if (first < 0x40) return first;
    if (first < 0x80) {
      const second = this.byte();
      return second === undefined ? -1 : ((first & 0x3f) << 8) | second;
    }
    if (first === 0x80) return this.take(4)?.readUInt32BE(0) ?? -1;
    const long = first === 0x81 ? this.take(8) : null;
    return long === null ? -1 : Number(long.readBigUInt64BE(0));
  }

  /** Reads a length as an exact number; null if it is invalid. */
  long(): bigint | null {
    if (this.bytes[this.at] !== 0x81) {
      const length = this.length();
      return length < 0 ? null : BigInt(length);
    }
    return this.take(9)?.readBigUInt64BE(1) ?? null;
  }

  private compressed(): Buffer | null {
    const packedLength = this.length();
    const length = this.length();
    if (packedLength < 0 || length < 0 || length > stringBytesMax) return null;
    if (!this.admits(0, length)) return null;
    const packed = this.take(packedLength);
    return packed && lzfDecompress(packed, length);
  }

  string(): Buffer | null {
    if (!this.admits(1)) return null;
    const first = this.bytes[this.at] ?? 0xff;
    if (first < 0xc0) {
      const length = this.length();
      return length < 0 ? null : this.take(length);
    }
    this.at++;
    if (first === 0xc3) return this.compressed();
    const size = [1, 2, 4][first - 0xc0];
    const bytes = size === undefined ? null : this.take(size);
    return bytes && Buffer.from(String(bytes.readIntLE(0, bytes.length)));
  }

  /** Skips a string. @returns false if it is invalid. */
  skipString(): boolean {
    const first = this.bytes[this.at] ?? 0xff;
    if (first < 0xc0) {
      const length = this.length();
      return length >= 0 && length <= stringBytesMax && this.take(length) !== null;
    }
    this.at++;
    if (first !== 0xc3) return first < 0xc3 && this.take(1 << (first - 0xc0)) !== null;
    const packedLength = this.length();
    const length = this.length();
    this.unpacked += length;
    return packedLength >= 0 && length >= 0 && this.take(packedLength) !== null;
  }

  /** Like `string`, but usually without a new Buffer. @returns false if the data is invalid. */
  addString(into: Slices): boolean {
    const { bytes, at } = this;
    const first = bytes[at] ?? 0xff;
    const isNumber = first >= 0xc0 && first < 0xc3;
    if (first >= 0x40 && !isNumber) {
      const value = this.string();
      if (value !== null) into.add(value);
      return value !== null;
    }
    const size = isNumber ? 1 << (first - 0xc0) : first;
    this.at += 1 + size;
    if (!this.admits(1) || this.at > bytes.length) return false;
    if (isNumber) addDecimal(into, bytes.readIntLE(at + 1, size));
    else into.add(bytes, at + 1, this.at);
    return true;
  }

  /** Reads a little-endian double. NaN at the end of the data. */
  double(): number {
    if (this.at + 8 > this.bytes.length) return Number.NaN;
    this.at += 8;
    return this.bytes.readDoubleLE(this.at - 8);
  }
}

/** Units of work to encode, compress and check an element of this length. */
export const encodingUnits = (length: number): number =>
  commandPrice.dumpedElement + commandPrice.dumpedByte * length;
