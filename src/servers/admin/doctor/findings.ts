/**
 * Finds problems in the nodes' positions and KEKs, and in the comparison of their data.
 * Each line describes a problem and its remedy.
 * @module
 */
import type { Comparison } from "../../../replica/api/doctor-api.ts";
import type { ClusterMember, ExaminedNode } from "../client.ts";

/** @param members - The nodes of the same group. */
export function nodeProblems(
  nodes: readonly ExaminedNode[],
  members: readonly ClusterMember[],
): string[] {
  const named = ({ nodeId, index }: ExaminedNode): string => `node ${nodeId} (entry ${index})`;
  const lacks = (one: ExaminedNode, other: ExaminedNode) => one.lacks.includes(other.nodeId);
  const found = nodes.flatMap((one, n) =>
    nodes
      .slice(n + 1)
      .filter((other) => lacks(one, other) && lacks(other, one))
      .map(
        (other) =>
          `the histories of ${named(one)} and ${named(other)} have forked: each has writes that ` +
          "the other lacks. Keep both data directories, and see docs/operations/etcd.md",
      ),
  );
  const newest = nodes.find((one) => one.lacks.length === 0);
  const waits = (id: string) => members.some((one) => one.nodeId === id && one.state === "waiting");
  const behind = newest === undefined ? [] : nodes.filter((one) => lacks(one, newest));
  if (newest !== undefined && waits(newest.nodeId) && behind.length > 0)
    found.push(
      `${named(newest)} has the newest data, which ${behind.map(named).join(" and ")} ` +
        `${behind.length === 1 ? "lacks" : "lack"}: keep its data directory`,
    );
  for (const { nodeId, kekProblems, etcdRefusals } of nodes)
    for (const problem of [...kekProblems, ...etcdRefusals])
      found.push(`node ${nodeId}: ${problem}`);
  return found;
}

export function comparisonProblems({ index, replicas }: Comparison): string[] {
  const found = replicas
    .filter(({ failure }) => failure !== "")
    .map(({ nodeId, failure }) => `node ${nodeId} could not be compared: ${failure}`);
  const compared = replicas.filter(({ variant }) => variant !== 0);
  const sets = [...Map.groupBy(compared, ({ variant }) => variant).values()].map(
    (equal) => `${equal.map(({ nodeId }) => nodeId).join(" and ")} (${equal[0].keys} keys)`,
  );
  if (sets.length > 1)
    found.push(
      `the nodes' data differs at log entry ${index}: ${sets.join(" against ")}. Keep copies of ` +
        "their data directories, and report the bug. Restart any node that differs from the " +
        "majority with an empty directory",
    );
  return found;
}
