/**
 * Removes a group from the cluster. Hazard: a move could give slots to the group meanwhile. So the
 * group first refuses further moves in its own log. Then every other group marks it as removed in
 * its list, for good. Each step is safe to repeat.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { formatSlots, union } from "../base/slots.ts";
import { removedRow, type SlotState } from "../state/keyspace/slots/state.ts";
import { listChanges, readGroupList } from "./group-list.ts";
import type { GroupSide } from "./slots/group-side.ts";

export interface RemovalDeps {
  /** The groups of the cluster. */
  readonly groups: readonly number[];
  readonly sideOf: (group: number) => Pick<GroupSide, "state" | "change">;
}

function refuse(detail: string): never {
  throw new StrongroomError("GROUP_REMOVAL_REFUSED", detail);
}

/** The other groups of the moves that have not ended. */
function partnersOf(state: SlotState): number[] {
  const { outgoing } = state;
  const isOpen = (source: number): boolean =>
    ["receiving", "complete"].includes(state.incoming(source)?.state ?? "");
  const target = outgoing === null || outgoing.state === "ended" ? [] : [outgoing.target];
  return [...state.sources.filter(isOpen), ...target];
}

/** The reason why a group is still needed; null if there is none. */
function useOf(state: SlotState): string | null {
  if (state.owned.includes(1)) return `it owns the slots ${formatSlots(state.owned)}`;
  if (partnersOf(state).length > 0) return "a move of slots has not ended";
  return state.leftover.includes(1) ? "it is still deleting the keys of moved slots" : null;
}

async function closeForMoves(side: ReturnType<RemovalDeps["sideOf"]>): Promise<void> {
  const before = await side.state();
  const use = useOf(before);
  if (use !== null) refuse(use);
  if (!before.rows.has(removedRow)) await side.change([{ name: removedRow, from: "", to: "yes" }]);
  const later = useOf(await side.state());
  if (later === null) return;
  await side.change([{ name: removedRow, from: "yes", to: "" }]);
  refuse(later);
}

/**
 * @param force - Do not ask the group itself, because its nodes are gone. The other groups must
 *   still own all slots.
 * @throws GROUP_REMOVAL_REFUSED, SLOTS_GROUP_UNKNOWN, CLUSTER_NO_LEADER, PEER_UNREACHABLE.
 */
export async function removeGroup(deps: RemovalDeps, group: number, force: boolean): Promise<void> {
  const others = deps.groups.filter((one) => one !== group).map(deps.sideOf);
  const read = (): Promise<SlotState[]> => Promise.all(others.map((side) => side.state()));
  const listed = (await read()).flatMap(({ rows }) => readGroupList(rows).get(group) ?? []);
  if (listed.length === 0) throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${group}`);
  if (!force && !listed.some(({ removed }) => removed)) await closeForMoves(deps.sideOf(group));
  const states = await read();
  if (states.some((state) => partnersOf(state).includes(group)))
    refuse("a move of slots has not ended");
  if (
    states
      .map(({ owned }) => owned)
      .reduce(union)
      .includes(0)
  )
    refuse("the other groups do not own all slots");
  const removal = new Map([[group, { ...listed[0], removed: true }]]);
  for (const side of others)
    for (let done = false; !done; ) {
      const changes = listChanges((await side.state()).rows, removal);
      done = changes.length === 0 || (await side.change(changes));
    }
}
