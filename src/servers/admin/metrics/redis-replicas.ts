/**
 * Metrics of the Redis replicas that follow this node. They are 0 with `--redis-replicas off`.
 * @module
 */
import type { RedisReplicasStatus } from "../../../replica/api/redis-replicas-api.ts";
import { counter, type Family, gauge, sample } from "./family.ts";

type Samples = ReturnType<typeof sample>[];

const unused: RedisReplicasStatus = {
  replicas: [],
  backlog: null,
  fullResyncs: 0,
  partialResyncs: 0,
  refusedPartialResyncs: 0,
  sentBytes: 0,
};

function family(
  kind: typeof gauge,
  name: string,
  help: string,
  read: (status: RedisReplicasStatus) => Samples,
): Family {
  return kind(`strongroom_redis_${name}`, help, ({ node: { status } }) =>
    read(status.redisReplicas ?? unused),
  );
}

export const redisReplicaFamilies: readonly Family[] = [
  family(gauge, "replicas", "Connected Redis replicas, by whether they are online", (status) => {
    const online = status.replicas.filter(({ state }) => state === "online").length;
    const syncing = status.replicas.length - online;
    return [sample({ state: "online" }, online), sample({ state: "syncing" }, syncing)];
  }),
  family(
    gauge,
    "replica_behind_bytes",
    "Changes that the slowest online Redis replica has not acknowledged",
    ({ replicas }) => [sample({}, Math.max(0, ...replicas.map(({ behind }) => behind)))],
  ),
  family(gauge, "backlog_bytes", "Size of the replication backlog in memory", ({ backlog }) => [
    sample({}, backlog === null ? 0 : backlog.end - backlog.start),
  ]),
  family(counter, "resyncs_total", "Resynchronizations of Redis replicas, by kind", (status) => [
    sample({ kind: "full" }, status.fullResyncs),
    sample({ kind: "partial" }, status.partialResyncs),
  ]),
  family(counter, "sent_bytes_total", "Plaintext bytes sent to Redis replicas", (status) => [
    sample({}, status.sentBytes),
  ]),
];
