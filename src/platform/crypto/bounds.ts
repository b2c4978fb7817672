/**
 * Argument checks of the primitives. The addon makes the same checks in C before it accesses
 * memory. The fallback uses these functions, so that both implementations report misuse in the same
 * way.
 * @module
 */
import { nonceBytes, tagBytes } from "./types.ts";

function isLength(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 0xffff_ffff;
}

/** @throws TypeError unless `value` is a Uint8Array. */
export function checkBytes(value: Uint8Array): void {
  if (!(value instanceof Uint8Array)) throw new TypeError("expected a Uint8Array");
}

/** @throws RangeError unless [at, at + length) lies in `bytes`; TypeError for the wrong type. */
export function checkRange(bytes: Uint8Array, at: number, length: number): void {
  checkBytes(bytes);
  if (!isLength(at) || !isLength(length) || at + length > bytes.length)
    throw new RangeError("range outside the buffer");
}

/** OpenSSL takes the length for one call as an int. */
const textBytesMax = 0x7fff_ffff;

/** @throws RangeError unless the whole sealed layout lies in `bytes`. */
export function checkLayout(bytes: Uint8Array, at: number, aad: number, text: number): void {
  checkBytes(bytes);
  const lengths = isLength(at) && isLength(aad) && isLength(text);
  const small = aad <= textBytesMax && text <= textBytesMax;
  if (!lengths || !small || at + aad + nonceBytes + text + tagBytes > bytes.length)
    throw new RangeError("sealed layout outside the buffer");
}

/** @throws RangeError unless `table` holds `count` rows of `width` numbers. */
export function checkTable(table: Uint32Array, count: number, width: number): void {
  if (!(table instanceof Uint32Array)) throw new TypeError("expected a Uint32Array");
  if (!isLength(count) || count * width > table.length)
    throw new RangeError("table shorter than its count");
}
