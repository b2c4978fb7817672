/**
 * Decides which timelines belong to one cluster, from the lists of groups in their states. Hazard:
 * a destination keeps the timelines of removed groups and of earlier clusters, and data that leaves
 * its cluster continues as group 0. A number alone therefore does not identify a group.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import {
  type GroupList,
  readFormerGroups,
  readGroupList,
} from "../../state/keyspace/slots/group-list.ts";
import type { SlotState } from "../../state/keyspace/slots/state.ts";
import type { Overview } from "./overview.ts";

/** A timeline, and what one of its states says about the other groups. */
export interface Candidate {
  readonly group: number;
  readonly database: string;
  readonly state: SlotState;
  /** The groups of its present cluster, including removed ones. */
  readonly list: GroupList;
  /** The cluster ids of the groups that it has left behind in earlier clusters. */
  readonly former: readonly string[];
}

export const incomplete = (why: string) => new StrongroomError("BACKUP_GROUPS_INCOMPLETE", why);

export function candidateOf({ head }: Overview, state: SlotState, isCluster: boolean): Candidate {
  const { group, database } = head.header;
  const list = readGroupList(state.rows);
  const former = [...readFormerGroups(state.rows).keys()];
  // The node had not yet replaced the list of its former cluster.
  const isStale = !isCluster || list.has(group);
  if (isStale) former.push(...[...list.values()].map(({ cluster }) => cluster));
  const id = database.toHex();
  return { group, database: id, state, list: isStale ? new Map() : list, former };
}

/** True if the group has all slots, and all other groups that it has known are gone. */
export function isLeftAlone({ state, list, former }: Candidate): boolean {
  const areGone = list.size + former.length > 0 && [...list.values()].every((one) => one.removed);
  return areGone && !state.owned.includes(0) && !state.isMigrating;
}

/** True if whatever the destination has under this number is no longer part of the cluster. */
export function isGone(members: readonly Candidate[], group: number): boolean {
  const listed = members.flatMap(({ list }) => list.get(group) ?? []);
  if (listed.length > 0) return listed.some(({ removed }) => removed);
  return members.some(({ former }) => former.length > 0);
}

const knows = (one: Candidate, other: Candidate): boolean =>
  one.list.get(other.group)?.cluster === other.database;

/**
 * @param named - The groups whose timelines the operator has chosen.
 * @throws BACKUP_GROUPS_INCOMPLETE if a group is from another cluster.
 */
export function membersAmong(all: readonly Candidate[], named: readonly number[]): Candidate[] {
  const rank = ({ group }: Candidate): number =>
    (named.includes(group) ? 2 : 0) + (group === 0 ? 1 : 0);
  let members = [...all];
  const drop = (excludes: (one: Candidate, other: Candidate) => boolean): void => {
    members = members.filter((other) => !members.some((one) => excludes(one, other)));
  };
  // The same data under two numbers.
  drop((one, other) => one.database === other.database && rank(one) > rank(other));
  drop((one, other) => one.former.includes(other.database));
  // Other clusters, which the data has never met.
  const isUnrelated = (one: Candidate): boolean =>
    one.list.size > 0 && !members.some((other) => rank(other) > 1 && knows(one, other));
  drop(
    (one, other) =>
      rank(one) > 1 && rank(other) < 2 && !one.list.has(other.group) && isUnrelated(other),
  );
  drop((one, other) => one.list.get(other.group)?.removed === true);
  for (const one of members)
    for (const other of members)
      if (one.list.has(other.group) && !knows(one, other))
        throw incomplete(
          `the backups of groups ${one.group} and ${other.group} belong to different clusters`,
        );
  return members;
}
