/**
 * Sets of hash slots, as text such as "0-5460,9000" and as tables with one byte per slot. "none" is
 * the empty set. A cluster divides its slots among groups.
 * @module
 */
import { StrongroomError } from "./errors.ts";

export const slotCount = 16_384;

export const allSlots = `0-${slotCount - 1}`;
const none = "none";

/** The ranges of the slots whose byte is not 0. Both ends are inclusive. */
export function slotRanges(table: Uint8Array): [first: number, last: number][] {
  const ranges: [number, number][] = [];
  for (let slot = 0; slot < slotCount; slot++) {
    if (table[slot] === 0) continue;
    const range = ranges.at(-1);
    if (range?.[1] === slot - 1) range[1] = slot;
    else ranges.push([slot, slot]);
  }
  return ranges;
}

export function formatRange([first, last]: readonly [first: number, last: number]): string {
  return first === last ? `${first}` : `${first}-${last}`;
}

export function formatSlots(table: Uint8Array): string {
  const ranges = slotRanges(table).map(formatRange);
  return ranges.length === 0 ? none : ranges.join(",");
}

/** @returns a table with 1 for each slot in the set. @throws FORMAT_RANGE. */
export function parseSlots(text: string): Uint8Array {
  const table = new Uint8Array(slotCount);
  if (text === none) return table;
  for (const range of text.split(",")) {
    const [, first, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(range) ?? [];
    if (first === undefined || Number(first) > Number(last) || Number(last) >= slotCount)
      throw new StrongroomError("FORMAT_RANGE", "a set of slots");
    table.fill(1, Number(first), Number(last) + 1);
  }
  return table;
}

export function union(one: Uint8Array, other: Uint8Array): Uint8Array {
  return one.map((flag, slot) => flag | other[slot]);
}

export function difference(one: Uint8Array, other: Uint8Array): Uint8Array {
  return one.map((flag, slot) => (other[slot] === 1 ? 0 : flag));
}

export function intersection(one: Uint8Array, other: Uint8Array): Uint8Array {
  return one.map((isIn, slot) => isIn & other[slot]);
}

export function haveCommon(one: Uint8Array, other: Uint8Array): boolean {
  return one.some((flag, slot) => flag === 1 && other[slot] === 1);
}

/** The slots that a group gets when `count` groups divide all slots evenly. */
export function shareOfSlots(group: number, count: number): string {
  if (group >= count) return none;
  const first = Math.floor((group * slotCount) / count);
  const end = Math.floor(((group + 1) * slotCount) / count);
  return `${first}-${end - 1}`;
}
