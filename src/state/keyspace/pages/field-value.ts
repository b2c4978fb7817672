// The stored value of a field of a hash. See docs/formats/collections.md.
//
//   bytes                                 no expiry, not long, and the first byte is not 255
//   255 u8 | expiry in ms u48 | bytes     all other values; an expiry of 0 means none
/**
 * Stores the expiry of a field inside its value. No UTF-8 text begins with the marker byte, so most
 * values are stored as they are.
 * @module
 */
import { copyBytes } from "../../../base/bytes.ts";

const mark = 255;
export const fieldHeaderBytes = 7;
/** A value this long has a header, so that its length can be determined without loading it. */
const longBytesMin = 8192;

/** True if a stored value of this length is such a long value. */
export const isLongValue = (storedBytes: number): boolean =>
  storedBytes >= longBytesMin + fieldHeaderBytes;

/** The latest field expiry that Redis 8.8 accepts, in ms since 1970. */
export const fieldExpireAtMax = 2 ** 46 - 1;

/**
 * Returns the size of the header that precedes the client's value in the stored value
 * `buffer[start, end)`.
 */
export function headerBytesOf(buffer: Uint8Array, start: number, end: number): number {
  return end > start && buffer[start] === mark ? fieldHeaderBytes : 0;
}

/** The expiry in a stored value, in ms since 1970, or 0 for none. */
export function expiryIn(buffer: Buffer, start: number, end: number): number {
  return headerBytesOf(buffer, start, end) === 0 ? 0 : buffer.readUIntBE(start + 1, 6);
}

/** True if the client's value `buffer[start, end)` is stored behind a header. */
export function needsHeader(buffer: Buffer, start: number, end: number, expireAt: number): boolean {
  return expireAt !== 0 || headerBytesOf(buffer, start, end) > 0 || end - start >= longBytesMin;
}

/** Returns `value` itself if it needs no header, otherwise a copy. */
export function storedValue(value: Buffer, expireAt: number): Buffer {
  if (!needsHeader(value, 0, value.length, expireAt)) return value;
  const stored = Buffer.allocUnsafe(fieldHeaderBytes + value.length);
  stored[0] = mark;
  stored.writeUIntBE(expireAt, 1, 6);
  copyBytes(stored, fieldHeaderBytes, value, 0, value.length);
  return stored;
}
