/**
 * INFO replication. `role` is the role that clients see, and `strongroom_leader` identifies a
 * group's leader. Offsets are log indexes, except in the fields about Redis replicas and their
 * backlog. Hazard: probes use grep, so no field of our own may contain the name of one of Redis.
 * @module
 */
import type { RedisReplicasStatus } from "../../../../../replica/api/redis-replicas-api.ts";
import { countFollowers } from "../../../cluster-api.ts";
import type { ServerContext } from "../../../context.ts";
import { reportsMaster } from "../../../identity.ts";
import { type ClusterNode, isMaster, linkOf, nodesOf } from "../../cluster/cluster/nodes-of.ts";
import type { Field } from "./memory.ts";
import type { Readings } from "./readings.ts";

function followerFields(server: ServerContext, appliedIndex: number): Field[] {
  const { master, isUp } = linkOf(server);
  return [
    ["role", "slave"],
    ["master_host", master?.host ?? ""],
    ["master_port", master?.port ?? 0],
    ["master_link_status", isUp ? "up" : "down"],
    ["master_last_io_seconds_ago", isUp ? 0 : -1],
    ["master_sync_in_progress", 0],
    ["slave_read_repl_offset", appliedIndex],
    ["slave_repl_offset", appliedIndex],
    ["slave_priority", server.settings.get("replica-priority") ?? 100],
    ["slave_read_only", 1],
    ["replica_announced", 1],
    ["connected_slaves", 0],
  ];
}

function masterFields(nodes: readonly ClusterNode[]): Field[] {
  const online = nodes.filter((node) => !node.isMaster && node.alive);
  return [
    ["role", "master"],
    ["connected_slaves", online.length],
    ...online.map(
      ({ host, port, offset }, n): Field => [
        `slave${n}`,
        `ip=${host},port=${port},state=online,offset=${offset},lag=0`,
      ],
    ),
  ];
}

/** Redis replicas do not count as `connected_slaves`, because they cannot become the leader. */
function redisReplicaFields(status: RedisReplicasStatus | undefined): Field[] {
  if (status === undefined) return [];
  const lines = status.replicas.map(
    ({ host, port, state, offset, behind }, n): Field => [
      `redis_replica${n}`,
      `ip=${host},port=${port},state=${state},offset=${offset},behind=${behind}`,
    ],
  );
  return [["connected_redis_replicas", lines.length], ...lines];
}

export function replicationSection(server: ServerContext, { status }: Readings): Field[] {
  const { runId, replicas, cluster, host } = server;
  const leads = isMaster(server);
  const nodes = leads ? nodesOf(server, cluster) : [];
  const { appliedIndex, clusterId, redisReplicas } = status;
  const backlog = redisReplicas?.backlog ?? null;
  const shared = host.sha256(Buffer.from(clusterId)).toString("hex", 0, 20);
  const checksReplicas = replicas.countMin > 0 && replicas.lagMax > 0;
  return [
    ...(reportsMaster(server) ? masterFields(nodes) : followerFields(server, appliedIndex)),
    ["strongroom_leader", Number(leads)],
    ...(checksReplicas ? [["min_slaves_good_slaves", countFollowers(cluster)] as const] : []),
    ...redisReplicaFields(redisReplicas),
    ["master_failover_state", "no-failover"],
    ["master_replid", cluster === null ? runId : shared],
    ["master_replid2", "0".repeat(40)],
    ["master_repl_offset", appliedIndex],
    ["second_repl_offset", -1],
    ["repl_backlog_active", Number(backlog !== null)],
    ["repl_backlog_size", redisReplicas ? Number(server.settings.get("repl-backlog-size")) : 0],
    ["repl_backlog_first_byte_offset", backlog === null ? 0 : backlog.start + 1],
    ["repl_backlog_histlen", backlog === null ? 0 : backlog.end - backlog.start],
  ];
}
