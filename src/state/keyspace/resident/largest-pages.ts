/**
 * Remembers the size of the largest page that each collection has had in memory, which bounds its
 * elements. The table has a fixed size, so a collection may inherit the figure of another one.
 * @module
 */
import { getU32 } from "../../../base/bytes.ts";

/** Smaller pages are not recorded. */
export const smallPageBytes = 8192;
const slotBits = 14;

/** @param at - The position of a collection's id, which ends with a log index and a counter. */
function slotOf(buffer: Buffer, at: number): number {
  const mixed = Math.imul(getU32(buffer, at + 4), 0x85ebca6b) + getU32(buffer, at + 8);
  return Math.imul(mixed, 0x9e3779b1) >>> (32 - slotBits);
}

export class LargestPages {
  private readonly sizes = new Uint32Array(1 << slotBits);

  /** @param at - The position of the page's key, which begins with the id of its collection. */
  note(buffer: Buffer, at: number, bytes: number): void {
    if (bytes <= smallPageBytes) return;
    const slot = slotOf(buffer, at);
    this.sizes[slot] = Math.max(this.sizes[slot], bytes);
  }

  /** @param at - The position of the collection's id. */
  of(buffer: Buffer, at: number): number {
    return Math.max(smallPageBytes, this.sizes[slotOf(buffer, at)]);
  }
}
