/**
 * Metrics of a node's part in a cluster. A node without a cluster has none of them.
 * @module
 */
import type { ClusterMetrics } from "../../../replica/metrics.ts";
import { type Family, gauge, sample } from "./family.ts";

function member(name: string, help: string, read: (cluster: ClusterMetrics) => number): Family {
  return gauge(`strongroom_cluster_${name}`, help, ({ node: { cluster } }) =>
    cluster === null ? [] : [sample({}, read(cluster))],
  );
}

export const clusterFamilies: readonly Family[] = [
  member("leads", "1 on the node that executes the writes", ({ leads }) => Number(leads)),
  member(
    "leader_known",
    "0 if the node has not been the leader, or reached it, for 5 s",
    ({ hasLeader }) => Number(hasLeader),
  ),
  member("etcd_reachable", "0 while etcd does not confirm the renewals of this node", (cluster) =>
    Number(cluster.isRenewed),
  ),
  member("etcd_full", "1 while etcd refuses all writes", ({ isFull }) => Number(isFull)),
  member("nodes", "Number of nodes that run, as this node sees it", ({ nodes }) => nodes),
  member(
    "behind_entries",
    "Log entries that this node has not applied yet",
    ({ behind }) => behind,
  ),
  member("etcd_used_ratio", "Used part of etcd's quota, from 0 to 1", ({ usedShare }) => usedShare),
];
