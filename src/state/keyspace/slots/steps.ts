/**
 * The steps of a slot migration, as changes of the rows of its two groups.
 *
 *   source    target      where the keys are
 *   copying   receiving   at the source. The target gets copies
 *   copying   complete    equal on both sides. Clients wait
 *   given     complete    at the target, which must take the slots, whichever nodes are the leaders
 *   ended     taken       at the target. The source deletes its own
 *
 * Before `given`, the source can roll the migration back (`undone`). The target then records
 * `dropped`, even if it has not heard of the migration yet, so that no late request can take
 * effect.
 * @module
 */
import { difference, haveCommon, parseSlots, union } from "../../../base/slots.ts";
import type { RowChange } from "../stored-rows.ts";
import {
  type IncomingMigration,
  identityRow,
  type OutgoingMigration,
  removedRow,
  type SlotState,
  type SlotTable,
} from "./state.ts";

/** The first step on the source. The previous migration must have finished. */
export function beginMigration(state: SlotState, target: number, slots: SlotTable): RowChange[] {
  const number = (state.outgoing?.number ?? 0) + 1;
  return [
    state.setOutgoing({ number, state: "copying", target, slots, problem: "" }),
    state.keep(identityRow),
  ];
}

/** Runs on the source. Changes nothing, but fails unless this is still the current migration. */
export function confirmMigration(state: SlotState, migration: OutgoingMigration): RowChange[] {
  return [state.setOutgoing(migration)];
}

/** The source relinquishes the slots. The target must be `complete`. */
export function giveSlots(state: SlotState, migration: OutgoingMigration): RowChange[] {
  return [
    state.setOutgoing({ ...migration, state: "given" }),
    state.setOwned(difference(state.owned, migration.slots)),
    state.setLeftover(union(state.leftover, migration.slots)),
  ];
}

export function undoMigration(
  state: SlotState,
  migration: OutgoingMigration,
  problem: string,
): RowChange[] {
  return [state.setOutgoing({ ...migration, state: "undone", problem })];
}

export function endMigration(state: SlotState, migration: OutgoingMigration): RowChange[] {
  return [state.setOutgoing({ ...migration, state: "ended" })];
}

/** The target prepares to receive keys. It must not own any of these slots yet. */
export function receiveSlots(
  state: SlotState,
  source: number,
  migration: OutgoingMigration,
): RowChange[] {
  const { number, slots } = migration;
  return [
    state.setIncoming(source, { number, state: "receiving", slots, parts: 0 }),
    state.setLeftover(state.leftover),
    { name: removedRow, from: "", to: "" },
  ];
}

export function completeMigration(
  state: SlotState,
  source: number,
  migration: IncomingMigration,
): RowChange[] {
  return [state.setIncoming(source, { ...migration, state: "complete" })];
}

/** The target takes ownership of the slots. */
export function takeSlots(
  state: SlotState,
  source: number,
  migration: IncomingMigration,
): RowChange[] {
  return [
    state.setIncoming(source, { ...migration, state: "taken" }),
    state.setOwned(union(state.owned, migration.slots)),
  ];
}

/** The target declines the slots and deletes any keys that it holds in them. */
export function dropMigration(
  state: SlotState,
  source: number,
  migration: OutgoingMigration | IncomingMigration,
): RowChange[] {
  const { number, slots } = migration;
  return [
    state.setIncoming(source, { number, state: "dropped", slots, parts: 0 }),
    state.setLeftover(union(state.leftover, difference(slots, state.owned))),
  ];
}

/** Runs on the target when FLUSHALL has deleted copies that the source believes it still has. */
export function dropCopies(state: SlotState): RowChange[] {
  return state.sources.flatMap((source) => {
    const migration = state.incoming(source);
    if (migration?.state !== "receiving") return [];
    return [state.setIncoming(source, { ...migration, state: "dropped" })];
  });
}

/** After a recovery from older data, the group relinquishes slots that other groups own by now. */
export function giveUpSlots(state: SlotState, slots: SlotTable): RowChange[] {
  let leftover = union(state.leftover, slots);
  const dropped = state.sources.flatMap((source) => {
    const migration = state.incoming(source);
    if (migration?.state !== "complete" || !haveCommon(migration.slots, slots)) return [];
    leftover = union(leftover, migration.slots);
    return [state.setIncoming(source, { ...migration, state: "dropped" })];
  });
  return [...dropped, state.setOwned(difference(state.owned, slots)), state.setLeftover(leftover)];
}

/** A group and its rows. */
interface Party {
  readonly group: number;
  readonly state: SlotState;
}

/**
 * Records the migrations that another group knows of, but that this group has forgotten because it
 * was recovered from older data. Otherwise it would reuse their numbers, and a restore would find
 * the two groups inconsistent. The other group's rows must have been read first.
 * @returns no changes if nothing was forgotten, or null if a migration has to end first.
 */
export function catchUpWith({ group, state }: Party, other: Party): RowChange[] | null {
  const sent = other.state.incoming(group);
  if (sent !== null && sent.number > (state.outgoing?.number ?? 0)) {
    if ((state.outgoing?.state ?? "ended") !== "ended") return null;
    const migration = { ...sent, state: "undone", target: other.group, problem: "" } as const;
    return undoMigration(state, migration, "the group has since been recovered from older data");
  }
  const last = other.state.outgoing;
  if (last === null) return [];
  // The source keeps only its last migration, and all earlier ones have ended.
  const number = last.state === "ended" ? last.number : last.number - 1;
  const known = state.incoming(other.group);
  const isOpen = known?.state === "receiving" || known?.state === "complete";
  if ((known?.number ?? 0) >= number + Number(isOpen)) return [];
  const taken = { number, state: "taken", slots: parseSlots("none"), parts: 0 } as const;
  const noted = state.setIncoming(other.group, taken);
  if (!isOpen) return [noted];
  // Some of these slots may have arrived from a third group since the recovery.
  const copies = difference(known.slots, state.owned);
  return [noted, state.setLeftover(union(state.leftover, copies))];
}
