/**
 * The list of the other groups, which each group replicates in its own log. It records which groups
 * this group has accepted, so that the shared storage can neither substitute a group nor reinstate
 * an old peer key. The list is stored with the slot rows (`StoredRows`):
 *
 *   group:NUMBER   "cluster floor": the cluster id, and the highest active peer key so far.
 *                  The word "removed" may follow
 *   former:CLUSTER the number of a group in a cluster that this data has left
 * @module
 */
import type { RowChange } from "../stored-rows.ts";

export interface ListedGroup {
  /** The id as 32 hex digits. It never changes. */
  readonly cluster: string;
  /** The value is 0 while the group has no keys, and never decreases. */
  readonly floor: number;
  /** True after `cluster remove-group`. A group with this number is never accepted again. */
  readonly removed?: boolean;
}

/** Keyed by group number. */
export type GroupList = ReadonlyMap<number, ListedGroup>;

const prefix = "group:";

export const formerGroupRow = (cluster: string): string => `former:${cluster}`;

/** The numbers of the groups in the clusters that this data has left, by their cluster id. */
export function readFormerGroups(rows: ReadonlyMap<string, string>): Map<string, number> {
  const found = [...rows].filter(([name]) => name.startsWith(formerGroupRow("")));
  return new Map(found.map(([name, group]) => [name.split(":")[1], Number(group)]));
}

export function readGroupList(rows: ReadonlyMap<string, string>): GroupList {
  const list = new Map<number, ListedGroup>();
  for (const [name, text] of rows) {
    if (!name.startsWith(prefix)) continue;
    const [cluster = "", floor, mark] = text.split(" ");
    list.set(Number(name.slice(prefix.length)), {
      cluster,
      floor: Number(floor),
      removed: mark === "removed",
    });
  }
  return list;
}

/**
 * Returns the changes that add the accepted groups to the list, raise their minimum peer keys, and
 * mark removed groups.
 */
export function listChanges(rows: ReadonlyMap<string, string>, accepted: GroupList): RowChange[] {
  const list = readGroupList(rows);
  return [...accepted].flatMap(([group, { cluster, floor, removed = false }]) => {
    const listed = list.get(group);
    if (listed !== undefined && (listed.cluster !== cluster || listed.removed)) return [];
    if (listed !== undefined && listed.floor >= floor && !removed) return [];
    const name = prefix + group;
    return [
      { name, from: rows.get(name) ?? "", to: `${cluster} ${floor}${removed ? " removed" : ""}` },
    ];
  });
}
