/**
 * The table of `cluster status`.
 * @module
 */
import type { ClusterMember } from "../../servers/admin/client.ts";
import { renderTable } from "../table.ts";

/** Number of log entries that the most advanced node has applied and this one has not. */
export function lagOf(member: ClusterMember, members: readonly ClusterMember[]): number {
  // A waiting node may have entries of another history.
  const alike = members.filter(
    ({ state }) => (state === "waiting") === (member.state === "waiting"),
  );
  return Math.max(...alike.map(({ appliedIndex }) => appliedIndex)) - member.appliedIndex;
}

/** The groups in order, each with its nodes. */
export function groupsOf(
  members: readonly ClusterMember[],
): [group: number, nodes: readonly ClusterMember[]][] {
  const groups = new Map<number, ClusterMember[]>();
  for (const member of members)
    groups.set(member.group, [...(groups.get(member.group) ?? []), member]);
  return [...groups].sort(([one], [other]) => one - other);
}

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

/** With several groups, the table also has the group of each node and the slots of each group. */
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
