/**
 * The parameters of Redis 7.0 that do not work here but that tools read and set. Hazard: somebody
 * relies on a setting that has no effect. So a value is accepted only if nothing can go wrong
 * without it; otherwise the error says why the parameter cannot change.
 * @module
 */
import {
  anything,
  bytes,
  choice,
  clamped,
  count,
  int32Max,
  integer,
  type Kind,
  memory,
  port,
  savePoints,
  smallCount,
  yesNo,
} from "./kinds.ts";

/** Values and kinds of parameters that are stored but have no effect here. */
export const inert: Record<string, readonly [value: string, kind: Kind]> = {
  save: ["", savePoints],
  hz: ["10", clamped(smallCount, 1, 500)],
  "dynamic-hz": ["yes", yesNo],
  loglevel: ["notice", choice("debug", "verbose", "notice", "warning")],
  "maxmemory-samples": ["5", integer(1, int32Max)],
  "maxmemory-eviction-tenacity": ["10", integer(0, 100)],
  "lazyfree-lazy-eviction": ["no", yesNo],
  "lazyfree-lazy-expire": ["no", yesNo],
  "lazyfree-lazy-server-del": ["no", yesNo],
  "lazyfree-lazy-user-del": ["no", yesNo],
  "lazyfree-lazy-user-flush": ["no", yesNo],
  activerehashing: ["yes", yesNo],
  "active-expire-effort": ["1", integer(1, 10)],
  activedefrag: ["no", yesNo],
  "active-defrag-cycle-max": ["25", integer(1, 99)],
  "active-defrag-cycle-min": ["1", integer(1, 99)],
  "active-defrag-ignore-bytes": ["104857600", memory(1)],
  "active-defrag-max-scan-fields": ["1000", integer(1, 2n ** 63n - 1n)],
  "active-defrag-threshold-lower": ["10", integer(0, 1000)],
  "active-defrag-threshold-upper": ["100", integer(0, 1000)],
  "jemalloc-bg-thread": ["yes", yesNo],
  "list-max-listpack-size": ["-2", integer(-(2 ** 31), int32Max)],
  "list-compress-depth": ["0", smallCount],
  "stream-node-max-bytes": ["4096", bytes],
  "stream-node-max-entries": ["100", count],
  "sanitize-dump-payload": ["no", choice("no", "yes", "clients")],
  "busy-reply-threshold": ["5000", count],
  "stop-writes-on-bgsave-error": ["yes", yesNo],
  rdbcompression: ["yes", yesNo],
  "rdb-save-incremental-fsync": ["yes", yesNo],
  "rdb-del-sync-files": ["no", yesNo],
  "no-appendfsync-on-rewrite": ["no", yesNo],
  "auto-aof-rewrite-percentage": ["100", smallCount],
  "auto-aof-rewrite-min-size": ["67108864", bytes],
  "aof-rewrite-incremental-fsync": ["yes", yesNo],
  "aof-load-truncated": ["yes", yesNo],
  "aof-timestamp-enabled": ["no", yesNo],
  "aof-disable-auto-gc": ["no", yesNo],
  "crash-log-enabled": ["yes", yesNo],
  "crash-memcheck-enabled": ["yes", yesNo],
  "ignore-warnings": ["", anything],
  "proc-title-template": ["{title} {listen-addr} {server-mode}", anything],
  "shutdown-timeout": ["10", smallCount],
  "shutdown-on-sigint": ["default", choice("default", "save", "nosave", "now", "force")],
  "shutdown-on-sigterm": ["default", choice("default", "save", "nosave", "now", "force")],
  "propagation-error-behavior": ["ignore", choice("ignore", "panic", "panic-on-replicas")],
};

/** The same for parameters of replicas and of Redis Cluster. This node has neither. */
export const inertOfReplicas: Record<string, readonly [value: string, kind: Kind]> = {
  masterauth: ["", anything],
  masteruser: ["", anything],
  "bind-source-addr": ["", anything],
  "repl-backlog-size": ["1048576", clamped(memory(1), 16_384, Number.MAX_SAFE_INTEGER)],
  "repl-backlog-ttl": ["3600", count],
  "repl-timeout": ["60", integer(1, int32Max)],
  "repl-ping-replica-period": ["10", integer(1, int32Max)],
  "repl-disable-tcp-nodelay": ["no", yesNo],
  "repl-diskless-sync": ["yes", yesNo],
  "repl-diskless-sync-delay": ["5", smallCount],
  "repl-diskless-sync-max-replicas": ["0", smallCount],
  "repl-diskless-load": ["disabled", choice("disabled", "on-empty-db", "swapdb")],
  "replica-read-only": ["yes", yesNo],
  "replica-serve-stale-data": ["yes", yesNo],
  "replica-lazy-flush": ["no", yesNo],
  "replica-priority": ["100", smallCount],
  "replica-announced": ["yes", yesNo],
  "replica-announce-ip": ["", anything],
  "replica-announce-port": ["0", port],
  "replica-ignore-maxmemory": ["yes", yesNo],
  "replica-ignore-disk-write-errors": ["no", yesNo],
  "cluster-node-timeout": ["15000", count],
  "cluster-migration-barrier": ["1", smallCount],
  "cluster-allow-replica-migration": ["yes", yesNo],
  "cluster-replica-validity-factor": ["10", smallCount],
  "cluster-replica-no-failover": ["no", yesNo],
  "cluster-require-full-coverage": ["yes", yesNo],
  "cluster-allow-reads-when-down": ["no", yesNo],
  "cluster-allow-pubsubshard-when-down": ["yes", yesNo],
  "cluster-link-sendbuf-limit": ["0", bytes],
  "cluster-preferred-endpoint-type": ["ip", choice("ip", "hostname", "unknown-endpoint")],
  "cluster-announce-ip": ["", anything],
  "cluster-announce-hostname": ["", anything],
  "cluster-announce-port": ["0", port],
  "cluster-announce-tls-port": ["0", port],
  "cluster-announce-bus-port": ["0", port],
};

/** Parameters that all replicas share. */
export const shared: Record<string, Kind> = {
  "set-max-intset-entries": count,
  "hll-sparse-max-bytes": bytes,
  "hash-max-listpack-entries": count,
  "hash-max-listpack-value": bytes,
  "zset-max-listpack-entries": count,
  "zset-max-listpack-value": bytes,
};

/** Old names of parameters. */
export const aliases: Readonly<Record<string, string>> = {
  "hash-max-ziplist-entries": "hash-max-listpack-entries",
  "hash-max-ziplist-value": "hash-max-listpack-value",
  "zset-max-ziplist-entries": "zset-max-listpack-entries",
  "zset-max-ziplist-value": "zset-max-listpack-value",
  "list-max-ziplist-size": "list-max-listpack-size",
  "lua-time-limit": "busy-reply-threshold",
  "slave-read-only": "replica-read-only",
  "slave-serve-stale-data": "replica-serve-stale-data",
  "slave-lazy-flush": "replica-lazy-flush",
  "slave-priority": "replica-priority",
  "slave-announce-ip": "replica-announce-ip",
  "slave-announce-port": "replica-announce-port",
  "slave-ignore-maxmemory": "replica-ignore-maxmemory",
  "repl-ping-slave-period": "repl-ping-replica-period",
  "min-slaves-to-write": "min-replicas-to-write",
  "min-slaves-max-lag": "min-replicas-max-lag",
  "cluster-slave-validity-factor": "cluster-replica-validity-factor",
  "cluster-slave-no-failover": "cluster-replica-no-failover",
  slaveof: "replicaof",
};

/** The kind of a shared parameter, by any of its names; undefined for other parameters. */
export function sharedKind(name: string): Kind | undefined {
  const own = aliases[name] ?? name;
  return Object.hasOwn(shared, own) ? shared[own] : undefined;
}
