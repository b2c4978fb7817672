/**
 * Lists the nodes of a whole cluster.
 * @module
 */
import type { Member } from "../../storage/log/cluster-log.ts";
import type { ClusterView } from "./peer-api.ts";

interface GroupMember extends Member {
  readonly group: number;
  readonly leads: boolean;
}

/** The nodes of all groups, starting with this one. It includes those that are not running. */
export function allNodesOf(view: ClusterView): GroupMember[] {
  const { groups, members, leader } = view;
  const self = { ...view.self, alive: true };
  const own = { group: groups?.own ?? 0, members: [self, ...members], leader };
  const all = [own, ...(groups?.all ?? []).filter(({ group }) => group !== own.group)].flatMap(
    ({ group, members, leader }) =>
      members.map((member) => ({ ...member, group, leads: member.nodeId === leader?.nodeId })),
  );
  // A node that has restarted may still have the record of its previous process.
  const byId = Map.groupBy(all, ({ nodeId }) => nodeId);
  return [...byId.values()].map((same) => same.find(({ alive }) => alive) ?? same[0]);
}
