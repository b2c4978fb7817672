/**
 * Turns the numbers of a payload back into text. The texts share buffers, because a payload may
 * hold millions of them.
 * @module
 */
import type { Slices } from "../../keyspace/byte-strings.ts";

const chunkBytes = 4096;
/** Length of -2147483648. */
const int32BytesMax = 11;

/** Filled from its end. Bytes that were handed out never change. */
let chunk = Buffer.alloc(0);
let start = 0;

/** Appends the decimal text of an integer. */
export function addDecimal(into: Slices, value: number | bigint): void {
  if (typeof value === "bigint" || (value | 0) !== value) {
    into.add(Buffer.from(String(value)));
    return;
  }
  if (start < int32BytesMax) {
    chunk = Buffer.allocUnsafeSlow(chunkBytes);
    start = chunkBytes;
  }
  const end = start;
  let rest = Math.abs(value);
  do {
    chunk[--start] = 0x30 + (rest % 10);
    rest = Math.floor(rest / 10);
  } while (rest > 0);
  if (value < 0) chunk[--start] = 0x2d;
  into.add(chunk, start, end);
}
