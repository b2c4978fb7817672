/**
 * Plans slot migrations so that all groups own the same number of slots.
 * @module
 */

import { difference, formatSlots, parseSlots, shareOfSlots, slotCount } from "../../base/slots.ts";
import type { SlotGroup } from "../../servers/admin/client.ts";

export type GroupSlots = Pick<SlotGroup, "group" | "slots">;

export interface PlannedMove {
  readonly source: number;
  readonly target: number;
  readonly slots: string;
}

/** Number of slots in a set. */
export function sizeOf(slots: string): number {
  return parseSlots(slots).reduce((sum, flag) => sum + flag, 0);
}

/** The last `count` slots of a set, or all of them. */
export function lastSlots(slots: string, count: number): string {
  const table = parseSlots(slots);
  let left = count;
  for (let slot = slotCount - 1; slot >= 0; slot--) {
    if (table[slot] === 0) continue;
    if (left > 0) left--;
    else table[slot] = 0;
  }
  return formatSlots(table);
}

/** Moves only the slots that exceed their group's share. */
export function planBySlots(groups: readonly GroupSlots[]): PlannedMove[] {
  const states = groups.map(({ group, slots }, place) => {
    const share = sizeOf(shareOfSlots(place, groups.length));
    return { group, slots, surplus: sizeOf(slots) - share };
  });
  const moves: PlannedMove[] = [];
  for (const from of states)
    for (const to of states) {
      const count = Math.min(from.surplus, -to.surplus);
      if (count <= 0) continue;
      const slots = lastSlots(from.slots, count);
      moves.push({ source: from.group, target: to.group, slots });
      from.slots = formatSlots(difference(parseSlots(from.slots), parseSlots(slots)));
      from.surplus -= count;
      to.surplus += count;
    }
  return moves;
}
