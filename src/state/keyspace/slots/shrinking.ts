/**
 * The changes that make a group which is left alone with all slots an ordinary database again. See
 * docs/design/clients.md#standalone-mode.
 * @module
 */
import type { RowChange } from "../stored-rows.ts";
import { formerGroupRow, readFormerGroups, readGroupList } from "./group-list.ts";
import { identityRow, leftoverRow, type SlotState, undividedRow } from "./state.ts";

const ofCluster = /^(owned|out|setup|removed|undivided|in:\d+|group:\d+)$/;

const set = (state: SlotState, name: string, to: string): RowChange => ({
  ...state.keep(name),
  to,
});

/** Divided slots imply cluster mode, which only the operator may end. */
const keepMode = (state: SlotState): RowChange[] =>
  state.rows.has("owned") ? [set(state, identityRow, "yes")] : [];

/**
 * For data that has left its cluster, and is now group 0 whatever its number was. Only the ids of
 * the other groups remain, because their backups may still exist.
 */
export function leaveGroups(state: SlotState): RowChange[] {
  const names = [...state.rows.keys()].filter((name) => ofCluster.test(name));
  if (names.length === 0 || state.owned.includes(0)) return [];
  const former = [...readGroupList(state.rows)].map(([group, { cluster }]) =>
    set(state, formerGroupRow(cluster), String(group)),
  );
  return [...names.map((name) => set(state, name, "")), ...former, ...keepMode(state)];
}

/** For the last group of a cluster. It keeps its list, so that no removed group can return. */
export function undivideSlots(state: SlotState): RowChange[] {
  const { rows } = state;
  const others = [...readGroupList(rows).values()];
  if (!rows.has("owned") || others.length === 0 || others.some(({ removed }) => !removed))
    return [];
  if (state.owned.includes(0) || state.isMigrating || rows.has(leftoverRow)) return [];
  const changes = [set(state, undividedRow, "yes"), set(state, "owned", ""), state.keep("out")];
  return [...changes, ...keepMode(state)];
}

/** True if the data is alone, and another group has had its present number in a former cluster. */
export function hasInheritedNumber(rows: SlotState["rows"], own: number): boolean {
  const list = readGroupList(rows);
  return list.has(own) || (list.size === 0 && [...readFormerGroups(rows).values()].includes(own));
}
