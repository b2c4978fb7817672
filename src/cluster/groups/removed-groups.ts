/**
 * Cuts a removed group off from the cluster. Hazard: nobody updates the removed group's ACL users
 * any more, but its nodes still have the key-encryption key (KEK), with which they can authenticate
 * to every other group. If such a node kept running, or restarted with its machine, revoked users
 * could log in to it, and it would forward their searches and pub/sub messages to the other groups.
 *
 * - The remaining groups refuse connections from the removed group, because each of them has
 *   recorded the removal in its log.
 * - The removed group's nodes exit. They learn of the removal from a mark in the etcd that all
 *   groups share. That mark could be forged, so they first ask another group to confirm it.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Caller } from "../../replica/peers/peer-network.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import type { GroupSide } from "./slots/group-side.ts";

const removal = (group: number) => new StrongroomError("GROUP_REMOVED", `group ${group}`);

/**
 * Returns the error with which this node refuses a connection from a node of a removed group, or
 * null if the caller may connect.
 * @param removed - The numbers of the removed groups, as recorded in this group's log.
 */
export function refusalOf(
  groups: ClusterGroups | null,
  removed: readonly number[],
  { group }: Caller,
): StrongroomError | null {
  // Never treat this node's own group as removed. If its data was brought over from another
  // cluster, the list may name a removed group of that cluster that had the same number.
  if (groups === null || group === groups.own) return null;
  return removed.includes(group) ? removal(group) : null;
}

/**
 * If etcd marks this node's group as removed, asks another group whether that is true.
 * @returns GROUP_REMOVED if the other group confirms the removal, otherwise null.
 */
export async function confirmedRemoval(
  { own, all, directory }: ClusterGroups,
  sideOf: (group: number) => Pick<GroupSide, "state">,
): Promise<StrongroomError | null> {
  if (directory?.isMarkedRemoved !== true) return null;
  // Ask only groups that own hash slots, because a group without any may have been created after
  // the removal, and not know about it.
  for (const { group } of all.filter((one) => one.group !== own && one.slots.includes(1))) {
    try {
      const { rows } = await sideOf(group).state();
      return readGroupList(rows).get(own)?.removed === true ? removal(own) : null;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      if (error.code === "GROUP_REMOVED") return error;
    }
  }
  return null;
}
