/**
 * The slots that an erasure covers. Hazard: the list of groups comes from etcd, where a group can
 * be hidden, so the groups that took part prove nothing unless together they had every slot.
 * @module
 */
import { allSlots, difference, formatSlots, parseSlots, union } from "../../base/slots.ts";
import type { Replica } from "../../replica/replica.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";

/** The slots of which the group has all keys: its own, and those that it is about to take. */
export function heldSlots({ engine }: Replica): string {
  const state = new SlotState(engine.slots.rows);
  const moves = state.sources.flatMap((source) => state.incoming(source) ?? []);
  const complete = moves.filter((move) => move.state === "complete").map(({ slots }) => slots);
  return formatSlots(complete.reduce(union, state.owned));
}

/** As `heldSlots`, but a node without a cluster has all keys that there are. */
export function servedSlots(replica: Replica): string {
  return replica.node.cluster?.groups === undefined ? allSlots : heldSlots(replica);
}

export const joinSlots = (sets: readonly string[]): string =>
  formatSlots(sets.map(parseSlots).reduce(union));

/** The slots that none of the sets has; null if there are none. */
export function uncoveredSlots(sets: readonly string[]): string | null {
  const left = sets.map(parseSlots).reduce(difference, parseSlots(allSlots));
  return left.includes(1) ? formatSlots(left) : null;
}
