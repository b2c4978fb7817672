/**
 * Parameters that cannot change, with their only value.
 * @module
 */
import { anything, choice, type Kind, memoryOrPercent, smallCount, yesNo } from "./kinds.ts";

const durable = "every write is logged before its reply; other values are not supported";
const fsync =
  "other values are not supported while the node is running. Only the flag --appendfsync " +
  "everysec lets a single node reply before a write is on disk";
const noLinks =
  "this node does not replicate from Redis, and the nodes of a cluster always use TLS with keys " +
  "of their own";
const plainMigrate =
  "the nodes of a cluster always use TLS, but MIGRATE cannot. Remove the setting";
const oomScore = "set it for the process, for example with OOMScoreAdjust of systemd";

/**
 * Parameters that have only one possible value here, with the reason. Redis allows other values.
 */
export const only: Record<string, readonly [value: string, kind: Kind, why: string]> = {
  appendonly: ["yes", yesNo, durable],
  appendfsync: ["always", choice("everysec", "always", "no"), fsync],
  "aof-use-rdb-preamble": ["yes", yesNo, "there is no append-only file"],
  "maxmemory-clients": ["0", memoryOrPercent, "client-output-buffer-limit limits each client"],
  "oom-score-adj": ["no", choice("no", "yes", "relative", "absolute"), oomScore],
  "oom-score-adj-values": ["0 200 800", anything, oomScore],
  "tls-ca-cert-dir": ["", anything, "use tls-ca-cert-file"],
  "locale-collate": ["", anything, "replicas must agree, so strings are compared byte by byte"],
  "tls-prefer-server-ciphers": ["yes", yesNo, "the node always chooses the cipher"],
  "tls-dh-params-file": ["", anything, "the node offers only ECDHE, which needs no parameters"],
  "tls-session-cache-size": ["20480", smallCount, "sessions are resumed with tickets, not a cache"],
  "tls-client-key-file-pass": ["", anything, noLinks],
  "tls-client-key-file": ["", anything, noLinks],
  "tls-client-cert-file": ["", anything, noLinks],
  "tls-replication": ["no", yesNo, noLinks],
  "tls-cluster": ["no", yesNo, plainMigrate],
  "cluster-replica-no-failover": ["no", yesNo, "use replica-priority 0 instead"],
  "import-mode": ["no", yesNo, "keys always expire. Copy data with `strongroom import`"],
  "rdma-port": ["0", smallCount, "RDMA is not supported. Connect clients over TCP"],
  unixsocketgroup: [
    "",
    anything,
    "put the socket in a directory that belongs to that group and has mode 2750",
  ],
};

/**
 * The parameters in `only` whose other values guarantee no more than the node already provides. A
 * file may contain them, and startup reports that they have no effect.
 */
export const harmless: ReadonlySet<string> = new Set([
  "aof-use-rdb-preamble",
  "appendfsync",
  "appendonly",
  "oom-score-adj-values",
  "tls-client-cert-file",
  "tls-client-key-file",
  "tls-client-key-file-pass",
  "tls-dh-params-file",
  "tls-prefer-server-ciphers",
  "tls-replication",
  "tls-session-cache-size",
]);

/** Parameters that Redis refuses to set, even to their current value. */
export const immutable: Readonly<Record<string, string>> = {
  "always-show-logo": "no",
  aof_rewrite_cpulist: "",
  "aof-rewrite-cpulist": "",
  "bgsave-cpulist": "",
  "bio-cpulist": "",
  "server-cpulist": "",
  appenddirname: "appendonlydir",
  appendfilename: "appendonly.aof",
  bgsave_cpulist: "",
  bio_cpulist: "",
  "cluster-config-file": "nodes.conf",
  "cluster-port": "0",
  daemonize: "no",
  "disable-thp": "yes",
  "enable-module-command": "no",
  "enable-protected-configs": "no",
  "io-threads": "1",
  "io-threads-do-reads": "no",
  logfile: "",
  pidfile: "",
  rdbchecksum: "yes",
  replicaof: "",
  server_cpulist: "",
  "set-proc-title": "yes",
  "socket-mark-id": "0",
  supervised: "no",
  "syslog-enabled": "no",
  "syslog-facility": "local0",
  "syslog-ident": "redis",
  "tcp-backlog": "511",
  // The remaining parameters exist only in Valkey.
  "cluster-databases": "1",
  "hash-seed": "",
  mptcp: "no",
  "rdma-bind": "",
  "rdma-completion-vector": "-1",
  "rdma-rx-size": "1048576",
  "repl-mptcp": "no",
};
