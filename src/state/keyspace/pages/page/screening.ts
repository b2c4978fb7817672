/**
 * Rules out most elements of a list's leaf in a search by value, without decoding them. It compares
 * the length and the last bytes, because similar values tend to differ at their end.
 * @module
 */
import { capacityOffset, headerBytes, isReference, listSlotBytes } from "./layout.ts";

/** Longer values are screened only by their length, because their bytes may be in another page. */
export const screenedBytesMax = 512;
const comparedBytes = 4;

/** True if the bytes before `buffer[end]` equal the last few bytes of `wanted`. */
export function endsAlike(wanted: Buffer, buffer: Buffer, end: number): boolean {
  const { length } = wanted;
  for (let back = 1; back <= comparedBytes && back <= length; back++)
    if (buffer[end - back] !== wanted[length - back]) return false;
  return true;
}

/**
 * The number of consecutive elements that the screening rules out, at most `slots`.
 * @param page - Offset of the leaf in `buffer`.
 */
export function countUnlike(
  wanted: Buffer,
  buffer: Buffer,
  view: DataView,
  page: number,
  slot: number,
  slots: number,
  step: 1 | -1,
): number {
  const heap = page + headerBytes + view.getUint16(page + capacityOffset) * listSlotBytes;
  let slotAt = page + headerBytes + slot * listSlotBytes;
  for (let n = 0; n < slots; n++, slotAt += step * listSlotBytes) {
    let at = heap + view.getUint16(slotAt);
    let length = buffer[at];
    if (length >= 128) {
      if (isReference(buffer, at)) return n;
      length = ((length & 127) << 8) | buffer[++at];
    }
    if (length !== wanted.length) continue;
    if (length > screenedBytesMax || endsAlike(wanted, buffer, at + 1 + length)) return n;
  }
  return slots;
}
