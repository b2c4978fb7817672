/**
 * The table printed by `cluster status`.
 * @module
 */
import type { ClusterMember } from "../../servers/admin/client.ts";
import { groupsOf, lagOf } from "../../servers/admin/doctor/members.ts";
import { renderTable } from "../table.ts";

function rowOf(member: ClusterMember, members: readonly ClusterMember[]): (string | number)[] {
  const { nodeId, clientAddress, leads, alive, state, appliedIndex, self } = member;
  const answers = state !== "unreachable" && state !== "stopped";
  return [
    `${nodeId}${self ? " (asked)" : ""}`,
    clientAddress,
    state === "stopped" ? "-" : leads ? "leader" : "follower",
    alive || state === "stopped" ? state : "silent",
    answers ? appliedIndex : "-",
    answers ? lagOf(member, members) : "-",
  ];
}

/** With several groups, the table also shows each node's group and each group's slots. */
export function renderMembers(members: readonly ClusterMember[]): string[] {
  const head = ["node", "address", "role", "state", "applied", "behind"];
  const groups = groupsOf(members);
  if (groups.length === 1)
    return renderTable([head, ...members.map((member) => rowOf(member, members))]);
  const rows = groups.flatMap(([group, nodes]) =>
    nodes.map((node) => [String(group), ...rowOf(node, nodes), node.leads ? node.slots : ""]),
  );
  return renderTable([["group", ...head, "slots"], ...rows]);
}
