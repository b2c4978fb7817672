/**
 * CLUSTER INFO. Returns `field:value` lines. The state is "fail" while a slot has no owner, or its
 * group has no leader, or this node cannot reach its own leader.
 * @module
 */
import { slotCount } from "../../../../../base/slots.ts";
import type { Call } from "../../../context.ts";
import { type ClusterShard, clusterOf, shardsOf } from "./nodes-of.ts";

function countSlots(shards: readonly ClusterShard[]): number {
  const ranges = shards.flatMap((shard) => shard.ranges);
  return ranges.reduce((count, [first, last]) => count + last - first + 1, 0);
}

export function clusterInfo(call: Call): void {
  const shards = shardsOf(call);
  const assigned = countSlots(shards);
  const { reachesLeader } = clusterOf(call).view;
  const isServed = ({ nodes }: ClusterShard): boolean =>
    nodes[0]?.isMaster && nodes[0].alive && (reachesLeader || !nodes.some(({ isSelf }) => isSelf));
  const served = countSlots(shards.filter(isServed));
  const fields: [string, string | number][] = [
    ["cluster_state", served === slotCount && reachesLeader ? "ok" : "fail"],
    ["cluster_slots_assigned", assigned],
    ["cluster_slots_ok", served],
    ["cluster_slots_pfail", 0],
    ["cluster_slots_fail", assigned - served],
    ["cluster_known_nodes", shards.flatMap(({ nodes }) => nodes).length],
    ["cluster_size", shards.filter(({ ranges }) => ranges.length > 0).length],
    ["cluster_current_epoch", 0],
    ["cluster_my_epoch", 0],
    ["cluster_stats_messages_sent", 0],
    ["cluster_stats_messages_received", 0],
    ["total_cluster_links_buffer_limit_exceeded", 0],
  ];
  call.reply.verbatim("txt", fields.map(([name, value]) => `${name}:${value}\r\n`).join(""));
}
