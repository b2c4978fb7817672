/**
 * Plans slot migrations so that all groups hold about the same number of bytes. It moves runs of
 * adjacent slots, because every node and every cluster client reads the list of ranges.
 *
 * Each step depends only on the current owners and narrows the gap between two groups. The plan
 * therefore ends, and planning again after it finds nothing to do.
 * See docs/design/groups.md#slot-migration.
 * @module
 */
import { formatSlots, parseSlots, slotCount } from "../../base/slots.ts";
import type { GroupSlots, PlannedMove } from "./plan.ts";

interface Load {
  readonly group: number;
  /** In ascending order. */
  slots: number[];
  weight: number;
}

/** The part `[start, end)` of a group's slots. */
interface Run {
  readonly start: number;
  readonly end: number;
  readonly weight: number;
}

/** A run at the end of a group's slots splits no range, so it wins if it is nearly as heavy. */
const tailShareMin = 0.99;

/** The heaviest run that weighs at most `weightMax`. It may be empty. */
function heaviestRun(weights: readonly number[], weightMax: number): Run {
  let best: Run = { start: 0, end: 0, weight: 0 };
  let last = best;
  for (const [at, added] of weights.entries()) {
    let { start } = last;
    let weight = last.weight + added;
    while (weight > weightMax) weight -= weights[start++];
    last = { start, end: at + 1, weight };
    if (weight >= best.weight) best = last;
  }
  return last.weight >= tailShareMin * best.weight ? last : best;
}

/** The lightest single slot that weighs more than `weightMin`. */
function lightestSlot(weights: readonly number[], weightMin: number): Run {
  let best: Run = { start: 0, end: 0, weight: Number.POSITIVE_INFINITY };
  for (const [at, weight] of weights.entries())
    if (weight > weightMin && weight < best.weight) best = { start: at, end: at + 1, weight };
  return best;
}

/**
 * Moves one run to the lightest group, from the heaviest group that can spare one. A heavier group
 * whose slots are too large to move does not count toward the average of the others.
 * @returns false if no move is worthwhile.
 */
function step(loads: readonly Load[], weightOf: (slot: number) => number, threshold: number) {
  const sorted = loads.toSorted((one, other) => other.weight - one.weight);
  const to = sorted[sorted.length - 1];
  for (const [place, from] of sorted.slice(0, -1).entries()) {
    const rest = sorted.slice(place);
    const average = rest.reduce((sum, { weight }) => sum + weight, 0) / rest.length;
    const surplus = from.weight - average;
    const deficit = average - to.weight;
    if (Math.max(surplus, deficit) <= threshold * average) return false;
    const gainMin = Math.max(1, (threshold * average) / rest.length);
    const wanted = Math.min(surplus, deficit);
    const weights = from.slots.map(weightOf);
    let run = heaviestRun(weights, wanted);
    if (run.weight < gainMin) run = lightestSlot(weights, wanted);
    if (run.weight < gainMin || run.weight > from.weight - to.weight - gainMin) continue;
    const moved = from.slots.splice(run.start, run.end - run.start);
    to.slots = [...to.slots, ...moved].sort((one, other) => one - other);
    from.weight -= run.weight;
    to.weight += run.weight;
    return true;
  }
  return false;
}

/**
 * @param bytes - By slot.
 * @param threshold - The fraction by which a group may differ from the average.
 * @returns at most one migration for each pair of groups. No slot moves twice.
 */
export function planByBytes(
  groups: readonly GroupSlots[],
  bytes: ArrayLike<number>,
  threshold: number,
): PlannedMove[] {
  // An empty slot counts as one byte, so that a database without keys is divided by slots.
  const weightOf = (slot: number): number => bytes[slot] + 1;
  const tables = groups.map(({ slots }) => parseSlots(slots));
  const loads = groups.map(({ group }, n): Load => {
    const slots = [...tables[n].keys()].filter((slot) => tables[n][slot] === 1);
    return { group, slots, weight: slots.reduce((sum, slot) => sum + weightOf(slot), 0) };
  });
  while (step(loads, weightOf, threshold));
  return groups.flatMap(({ group: source }, n) =>
    loads.flatMap(({ group: target, slots }) => {
      const moved = target === source ? [] : slots.filter((slot) => tables[n][slot] === 1);
      if (moved.length === 0) return [];
      const table = new Uint8Array(slotCount);
      for (const slot of moved) table[slot] = 1;
      return [{ source, target, slots: formatSlots(table) }];
    }),
  );
}
