/**
 * Older compact encodings in DUMP payloads: intsets, and the ziplists and zipmaps of Redis before
 * 7.0 (intset.c, ziplist.c, zipmap.c). Numbers are little-endian. Each function returns null if the
 * data is invalid.
 * @module
 */
import { integerText } from "./listpack.ts";
import { elementsMax, RdbReader } from "./strings.ts";

const end = 0xff;
/** Lengths from this value upward do not fit into one byte. */
const longLength = 0xfe;

/** `bytes per number u32 | count u32 | numbers` */
export function encodeIntset(members: readonly Buffer[]): Buffer {
  const values = members.map((member) => BigInt(member.toString("latin1")));
  const fits = (size: number): boolean =>
    values.every((value) => BigInt.asIntN(size * 8, value) === value);
  const size = [2, 4].find(fits) ?? 8;
  const bytes = Buffer.alloc(8 + size * values.length);
  bytes.writeUInt32LE(size, 0);
  bytes.writeUInt32LE(values.length, 4);
  for (const [n, value] of values.entries()) {
    if (size === 8) bytes.writeBigInt64LE(value, 8 + 8 * n);
    else bytes.writeIntLE(Number(value), 8 + size * n, size);
  }
  return bytes;
}

export function decodeIntset(bytes: Buffer): Buffer[] | null {
  if (bytes.length < 8) return null;
  const size = bytes.readUInt32LE(0);
  const count = bytes.readUInt32LE(4);
  if (count > elementsMax) return null;
  if (![2, 4, 8].includes(size) || bytes.length !== 8 + size * count) return null;
  return Array.from({ length: count }, (_, n) => {
    const at = 8 + size * n;
    return integerText(bytes.subarray(at, at + size));
  });
}

/** Sizes of numbers in a ziplist, by the first byte of the entry. */
const ziplistNumbers: Readonly<Record<number, number>> = {
  192: 2,
  208: 4,
  224: 8,
  240: 3,
  254: 1,
};

function ziplistEntry(reader: RdbReader): Buffer | null {
  const first = reader.take(1)?.[0] ?? end;
  if (first < 0x40) return reader.take(first);
  if (first < 0x80) {
    const second = reader.take(1)?.[0];
    return second === undefined ? null : reader.take(((first & 0x3f) << 8) | second);
  }
  if (first < 0xc0) {
    const length = reader.take(4);
    return length && reader.take(length.readUInt32BE(0));
  }
  if (first > 0xf0 && first < 0xfe) return Buffer.from(String(first - 0xf1));
  const size = ziplistNumbers[first];
  const bytes = size === undefined ? null : reader.take(size);
  return bytes && integerText(bytes);
}

/** `total bytes u32 | offset of the last entry u32 | count u16 | entries | 0xff` */
export function decodeZiplist(bytes: Buffer): Buffer[] | null {
  if (bytes.length < 11 || bytes.readUInt32LE(0) !== bytes.length) return null;
  const reader = new RdbReader(bytes, 10);
  const found: Buffer[] = [];
  for (;;) {
    // Each entry begins with the size of the previous one.
    const previous = reader.take(1)?.[0];
    if (previous === end) return reader.at === bytes.length ? found : null;
    if (previous === undefined || (previous === longLength && reader.take(4) === null)) return null;
    const entry = ziplistEntry(reader);
    if (entry === null || found.push(entry) > elementsMax) return null;
  }
}

/** `count u8 | (field, length of the value, unused bytes u8, value, unused bytes)* | 0xff` */
export function decodeZipmap(bytes: Buffer): Buffer[] | null {
  const reader = new RdbReader(bytes, 1);
  const found: Buffer[] = [];
  for (;;) {
    const first = reader.take(1)?.[0];
    if (first === end) return reader.at === bytes.length ? found : null;
    const fieldLength = first === longLength ? reader.take(4)?.readUInt32LE(0) : first;
    const field = fieldLength === undefined ? null : reader.take(fieldLength);
    const second = reader.take(1)?.[0];
    const valueLength = second === longLength ? reader.take(4)?.readUInt32LE(0) : second;
    const unused = reader.take(1)?.[0];
    const value = valueLength === undefined ? null : reader.take(valueLength);
    if (field === null || value === null || unused === undefined || second === end) return null;
    if (reader.take(unused) === null) return null;
    if (found.push(field, value) > elementsMax) return null;
  }
}
