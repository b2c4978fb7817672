/**
 * Makes the restored states of several groups consistent with each other. Their clocks differ, so
 * at a given time the source of a slot migration may have handed over slots whose keys have not all
 * reached the target. A group therefore keeps a migration step only if the other group has all
 * earlier steps:
 *
 *   copying, receiving, complete, given, taken, ended
 *
 * Otherwise the group is cut off before that step, which may invalidate another group's step, and
 * so on. The order is defined in `state/keyspace/slots/steps.ts`.
 * @module
 */
import { slotCount, union } from "../../base/slots.ts";
import type { SlotState, SlotTable } from "../../state/keyspace/slots/state.ts";
import type { SlotStep } from "./slot-history.ts";

/** The migration steps of each group up to its restore point, by group number. */
export type StepsByGroup = ReadonlyMap<number, readonly SlotStep[]>;

const stateAt = (all: StepsByGroup, group: number): SlotState | undefined =>
  all.get(group)?.at(-1)?.state;

/**
 * False if the target is missing a step that the source relies on. A rolled-back migration needs
 * none.
 */
function targetFollows(all: StepsByGroup, source: number, { outgoing }: SlotState): boolean {
  if (outgoing === null || outgoing.state === "copying" || outgoing.problem !== "") return true;
  const target = stateAt(all, outgoing.target);
  if (target === undefined) return true;
  const { number = 0, state = "" } = target.incoming(source) ?? {};
  // A target that was recovered from older data declines the slots, which is just as final.
  const enough = ["taken", "dropped", ...(outgoing.state === "given" ? ["complete"] : [])];
  return number > outgoing.number || (number === outgoing.number && enough.includes(state));
}

/**
 * False if the source has not started a migration that the target knows of, or still has its slots.
 */
function sourcesLead(all: StepsByGroup, target: SlotState): boolean {
  return target.sources.every((group) => {
    const source = stateAt(all, group);
    const move = target.incoming(group);
    if (source === undefined || move === null) return true;
    const { number = 0, state = "" } = source.outgoing ?? {};
    if (number !== move.number) return number > move.number;
    return move.state !== "taken" || state === "given" || state === "ended";
  });
}

/** A group with a premature step, and the position of the first such step. */
export function firstPrematureStep(all: StepsByGroup): { group: number; nth: number } | null {
  for (const [group, steps] of all) {
    // Renumbered data may still record migrations with the group whose number it now has.
    const others = new Map([...all].filter(([other]) => other !== group));
    const fits = ({ state }: SlotStep) =>
      targetFollows(others, group, state) && sourcesLead(others, state);
    const nth = steps.findIndex((step) => !fits(step));
    if (nth >= 0) return { group, nth };
  }
  return null;
}

export interface Ownership {
  /** The slots whose keys belong to this group, including those that it is about to take over. */
  readonly slots: SlotTable;
  /** The sources of migrations that were rolled back, but whose copies the group still holds. */
  readonly undone: readonly number[];
}

export function ownershipOf(all: StepsByGroup, group: number): Ownership {
  const own = stateAt(all, group) as SlotState;
  // Only the first group can lack the row, because it started alone.
  let slots = own.areSlotsRecorded || group === 0 ? own.owned : new Uint8Array(slotCount);
  const undone: number[] = [];
  for (const source of own.sources) {
    const move = own.incoming(source);
    const out = stateAt(all, source)?.outgoing;
    if (!out || (move?.state !== "receiving" && move?.state !== "complete")) continue;
    if (out.number > move.number || out.state === "ended") undone.push(source);
    else if (out.state === "given") slots = union(slots, move.slots);
  }
  return { slots, undone };
}

/** The slots that have no owner, and those that have more than one. */
export function ownershipErrors(all: StepsByGroup): { none: SlotTable; several: SlotTable } {
  const owners = new Uint8Array(slotCount);
  for (const group of all.keys())
    ownershipOf(all, group).slots.forEach((isOwned, slot) => {
      owners[slot] += isOwned;
    });
  return { none: owners.map((n) => Number(n === 0)), several: owners.map((n) => Number(n > 1)) };
}
