// Permanent format, the same as in Redis 7.0. A HyperLogLog is a string:
//
//   offset  size  field
//        0     4  magic     "HYLL"
//        4     1  encoding  0 dense, 1 sparse
//        5     3  unused    0
//        8     8  count     u64 little-endian: the cached cardinality; invalid if bit 63 is set
//       16        registers, 16384 numbers from 0 to 63
//
// Dense: 6 bits per register, from the lowest bit of each byte on. Sparse: one run after another.
//
//   00xxxxxx            x + 1 registers are 0
//   01xxxxxx yyyyyyyy   xy + 1 registers are 0
//   1vvvvvxx            x + 1 registers are v + 1
/**
 * The format of a HyperLogLog value. Clients can write any string, so each command checks it.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { StringView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";

/** Bits of an element's hash that select its register. */
export const registerBits = 14;
export const registerCount = 1 << registerBits;
export const headerBytes = 16;
export const denseBytes = headerBytes + (registerCount * 6) / 8;
/** Every run has at most two bytes and at least one register. */
export const sparseBytesMax = headerBytes + 2 * registerCount;

export const encodingAt = 4;
export const dense = 0;
export const sparse = 1;
const countAt = 8;
const magic = Buffer.from("HYLL");

export const corrupted = (): CommandError =>
  new CommandError("INVALIDOBJ Corrupted HLL object detected");

function isHyperLogLog(value: Buffer): boolean {
  if (value.length < headerBytes || magic.compare(value, 0, magic.length) !== 0) return false;
  return value[encodingAt] === dense ? value.length === denseBytes : value[encodingAt] === sparse;
}

/**
 * View of the HyperLogLog at this key, or null if the key is absent. The runs are not checked.
 * @throws CommandError WRONGTYPE.
 */
export function hyperLogLogAt(db: Database, key: Uint8Array): Buffer | null {
  const value = db.getString(key, sparseBytesMax);
  if (value !== null && !isHyperLogLog(value))
    throw new CommandError("WRONGTYPE Key is not a valid HyperLogLog string value.");
  return value;
}

/** An empty HyperLogLog in the sparse encoding. */
export function writeEmpty(buffer: Buffer): number {
  buffer.fill(0, 0, headerBytes);
  buffer.set(magic);
  buffer[encodingAt] = sparse;
  buffer.writeUInt16BE(0x4000 | (registerCount - 1), headerBytes);
  return headerBytes + 2;
}

/** Null if the registers have changed since the cardinality was cached. */
export function cachedCount(value: Buffer): bigint | null {
  return value[countAt + 7] >= 0x80 ? null : value.readBigUInt64LE(countAt);
}

export function cacheCount(value: StringView, count: bigint): void {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(count);
  value.write(countAt, bytes);
}

/** Keeps the other bits of the old cardinality, as Redis does. */
export function forgetCount(value: Buffer): void {
  value[countAt + 7] = value[countAt + 7] | 0x80;
}
