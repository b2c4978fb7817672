/**
 * The parameters that CONFIG SET and the configuration file can change, under the names of Redis
 * and Valkey. Hazard: someone might rely on a setting that has no effect, so such a parameter is
 * listed here only if ignoring it is harmless. fixed.ts lists the others.
 * @module
 */
import { databasesMax } from "../../../state/keyspace/encoding-limits.ts";
import {
  anything,
  bytes,
  choice,
  choices,
  clamped,
  count,
  events,
  int32Max,
  integer,
  type Kind,
  memory,
  outputLimits,
  percentiles,
  policies,
  port,
  savePoints,
  smallCount,
  yesNo,
} from "./kinds.ts";

const safeMax = 2 ** 53 - 1;

/** Parameters that take effect in this server. acting.ts applies them. */
export const effective = {
  maxclients: integer(1, 1_000_000),
  timeout: smallCount,
  "protected-mode": yesNo,
  "tcp-keepalive": smallCount,
  requirepass: anything,
  "proto-max-bulk-len": memory(1 << 20, safeMax),
  "client-query-buffer-limit": memory(1 << 20, safeMax),
  "client-output-buffer-limit": outputLimits,
  "tls-cert-file": anything,
  "tls-key-file": anything,
  "tls-ca-cert-file": anything,
  "tls-auth-clients-user": choice("CN", "URI", "off"),
  "tracking-table-max-keys": count,
  "busy-reply-threshold": count,
  "acl-pubsub-default": choice("allchannels", "resetchannels"),
  "acllog-max-len": integer(0, 1_000_000),
  "slowlog-log-slower-than": integer(-1, safeMax),
  "slowlog-max-len": integer(0, 1_000_000),
  "latency-monitor-threshold": integer(0, safeMax),
  "latency-tracking": yesNo,
  "latency-tracking-info-percentiles": percentiles,
  "notify-keyspace-events": events,
  maxmemory: bytes,
  "maxmemory-samples": integer(1, 64),
  "maxmemory-policy": policies,
  "lfu-log-factor": smallCount,
  "lfu-decay-time": smallCount,
  "min-replicas-to-write": smallCount,
  "min-replicas-max-lag": smallCount,
  "replica-priority": smallCount,
  "repl-backlog-size": clamped(memory(1), 16_384, safeMax),
  "repl-backlog-ttl": count,
  "repl-timeout": integer(1, int32Max),
  "repl-ping-replica-period": integer(1, int32Max),
} satisfies Record<string, Kind>;

/** The values of these parameters are not kept. CONFIG GET shows only that they are set. */
export const hidden: ReadonlySet<string> = new Set(["requirepass", "masterauth", "masteruser"]);

const shutdownFlags = choices("default", "save", "nosave", "now", "force", "safe", "failover");

/** Values and kinds of parameters that are stored but have no effect here. */
export const inert: Record<string, readonly [value: string, kind: Kind]> = {
  save: ["", savePoints],
  hz: ["10", clamped(smallCount, 1, 500)],
  "dynamic-hz": ["yes", yesNo],
  loglevel: ["notice", choice("debug", "verbose", "notice", "warning", "nothing")],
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
  "array-slice-size": ["4096", count],
  "array-sparse-kmax": ["10", smallCount],
  "array-sparse-kmin": ["5", smallCount],
  "vset-force-single-threaded-execution": ["no", yesNo],
  "key-memory-histograms": ["no", yesNo],
  lookahead: ["16", integer(1, int32Max)],
  "max-new-connections-per-cycle": ["10", integer(1, 1000)],
  "max-new-tls-connections-per-cycle": ["1", integer(1, 1000)],
  "slowlog-entry-max-argc": ["32", integer(2, int32Max)],
  "slowlog-entry-max-string-len": ["128", count],
  // The log never contains such data.
  "hide-user-data-from-log": ["no", yesNo],
  "aof-load-corrupt-tail-max-size": ["0", count],
  "jemalloc-bg-thread": ["yes", yesNo],
  "list-compress-depth": ["0", smallCount],
  "sanitize-dump-payload": ["no", choice("no", "yes", "clients")],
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
  "shutdown-on-sigint": ["default", shutdownFlags],
  "shutdown-on-sigterm": ["default", shutdownFlags],
  "propagation-error-behavior": ["ignore", choice("ignore", "panic", "panic-on-replicas")],
  // The remaining parameters exist only in Valkey.
  "active-defrag-cycle-us": ["500", integer(0, 100_000)],
  "availability-zone": ["", anything],
  "commandlog-large-reply-max-len": ["128", count],
  "commandlog-large-request-max-len": ["128", count],
  "commandlog-reply-larger-than": ["1048576", integer(-1, safeMax)],
  "commandlog-request-larger-than": ["1048576", integer(-1, safeMax)],
  "events-per-io-thread": ["2", smallCount],
  "extended-redis-compatibility": ["no", yesNo],
  "log-format": ["legacy", choice("legacy", "logfmt", "json")],
  "log-timestamp-format": ["legacy", choice("legacy", "iso8601", "milliseconds")],
  "prefetch-batch-max-size": ["16", integer(0, 128)],
  "rdb-version-check": ["strict", choice("strict", "relaxed")],
};

/** Replica and Redis Cluster parameters, which are stored but do not apply to this node. */
export const inertOfReplicas: Record<string, readonly [value: string, kind: Kind]> = {
  masterauth: ["", anything],
  masteruser: ["", anything],
  "bind-source-addr": ["", anything],
  "repl-disable-tcp-nodelay": ["no", yesNo],
  "repl-diskless-sync": ["yes", yesNo],
  "repl-diskless-sync-delay": ["5", smallCount],
  "repl-diskless-sync-max-replicas": ["0", smallCount],
  "repl-diskless-load": [
    "disabled",
    choice("disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"),
  ],
  "replica-read-only": ["yes", yesNo],
  "replica-serve-stale-data": ["yes", yesNo],
  "replica-lazy-flush": ["no", yesNo],
  "replica-announced": ["yes", yesNo],
  "replica-announce-ip": ["", anything],
  "replica-announce-port": ["0", port],
  "replica-ignore-maxmemory": ["yes", yesNo],
  "replica-ignore-disk-write-errors": ["no", yesNo],
  "replica-full-sync-buffer-limit": ["0", bytes],
  "cluster-announce-human-nodename": ["", anything],
  "cluster-compatibility-sample-ratio": ["0", integer(0, 100)],
  "cluster-slot-migration-handoff-max-lag-bytes": ["1048576", bytes],
  "cluster-slot-migration-write-pause-timeout": ["10000", count],
  "cluster-slot-stats-enabled": ["no", anything],
  "cluster-node-timeout": ["15000", count],
  "cluster-migration-barrier": ["1", smallCount],
  "cluster-allow-replica-migration": ["yes", yesNo],
  "cluster-replica-validity-factor": ["10", smallCount],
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
  // The remaining parameters exist only in Valkey.
  "cluster-announce-client-ipv4": ["", anything],
  "cluster-announce-client-ipv6": ["", anything],
  "cluster-announce-client-port": ["0", port],
  "cluster-announce-client-tls-port": ["0", port],
  "cluster-blacklist-ttl": ["60", count],
  "cluster-config-save-behavior": ["sync", choice("sync", "best-effort")],
  "cluster-manual-failover-timeout": ["5000", count],
  "cluster-slot-migration-log-max-len": ["1000", count],
  "dual-channel-replication-enabled": ["no", yesNo],
  "slot-migration-max-failover-repl-bytes": ["0", anything],
};

/** Parameters that all replicas share. */
export const shared: Record<string, Kind> = {
  databases: integer(1, databasesMax),
  "set-max-intset-entries": count,
  "set-max-listpack-entries": count,
  "set-max-listpack-value": count,
  "list-max-listpack-size": integer(-(2 ** 31), int32Max),
  "stream-idmp-duration": integer(1, 86_400),
  "stream-idmp-maxsize": integer(1, 10_000),
  "stream-node-max-bytes": bytes,
  "stream-node-max-entries": count,
  "hll-sparse-max-bytes": bytes,
  "hash-max-listpack-entries": count,
  "hash-max-listpack-value": bytes,
  "zset-max-listpack-entries": count,
  "zset-max-listpack-value": bytes,
};

/** Old parameter names, and Valkey's names. */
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
  primaryauth: "masterauth",
  primaryuser: "masteruser",
  "commandlog-execution-slower-than": "slowlog-log-slower-than",
  "commandlog-slow-execution-max-len": "slowlog-max-len",
};

/** The name under which the tables list a parameter. */
export function canonical(name: string): string {
  return Object.hasOwn(aliases, name) ? aliases[name] : name;
}

/** The kind of a shared parameter, by any of its names, or undefined for other parameters. */
export function sharedKind(name: string): Kind | undefined {
  const own = canonical(name);
  return Object.hasOwn(shared, own) ? shared[own] : undefined;
}
