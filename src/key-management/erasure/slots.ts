/**
 * The slots that an erasure covers. Hazard: the list of groups comes from etcd, which can hide a
 * group. The participating groups therefore prove nothing unless together they held every slot.
 * @module
 */
import { allSlots, difference, formatSlots, parseSlots, union } from "../../base/slots.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import type { ErasureReplica } from "./erasure-replica.ts";

/** The slots for which the group has all keys: its own, and those that it is about to take over. */
export function heldSlots({ engine }: ErasureReplica): string {
  const state = new SlotState(engine.slots.rows);
  const moves = state.sources.flatMap((source) => state.incoming(source) ?? []);
  const complete = moves.filter((move) => move.state === "complete").map(({ slots }) => slots);
  return formatSlots(complete.reduce(union, state.owned));
}

/** Like `heldSlots`, but a standalone node holds every slot. */
export function servedSlots(replica: ErasureReplica): string {
  return replica.node.cluster?.groups === undefined ? allSlots : heldSlots(replica);
}

export const joinSlots = (sets: readonly string[]): string =>
  formatSlots(sets.map(parseSlots).reduce(union));

/** The slots that are in none of the sets, or null if all are covered. */
export function uncoveredSlots(sets: readonly string[]): string | null {
  const left = sets.map(parseSlots).reduce(difference, parseSlots(allSlots));
  return left.includes(1) ? formatSlots(left) : null;
}
