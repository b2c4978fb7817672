/**
 * The hash slot of a key: CRC-16 (XMODEM) of the key modulo 16384. If the key contains a `{…}` that
 * is not empty, only the part between the first `{` and the next `}` counts. See the Redis cluster
 * specification, "Key distribution model".
 * @module
 */
import { slotCount } from "../../base/slots.ts";

const table = new Uint16Array(256).map((_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ ((crc & 0x8000) === 0 ? 0 : 0x1021);
  return crc;
});

export function slotOf(key: Uint8Array): number {
  return slotIn(key, 0, key.length);
}

/** The slot of the key in `buffer[start, end)`. */
export function slotIn(buffer: Uint8Array, start: number, end: number): number {
  const open = find(buffer, 123, start, end);
  const close = find(buffer, 125, open + 1, end);
  const tagged = close < end && close > open + 1;
  const last = tagged ? close : end;
  let crc = 0;
  for (let at = tagged ? open + 1 : start; at < last; at++)
    crc = ((crc << 8) & 0xffff) ^ table[(crc >> 8) ^ buffer[at]];
  return crc % slotCount;
}

/** Position of the next occurrence of the byte, or `end` if there is none. */
function find(buffer: Uint8Array, byte: number, start: number, end: number): number {
  for (let at = start; at < end; at++) if (buffer[at] === byte) return at;
  return end;
}
