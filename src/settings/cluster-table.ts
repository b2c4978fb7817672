/**
 * The settings for cluster nodes.
 * @module
 */
import type { Section } from "./spec.ts";

export const clusterSettings = {
  announce: {
    kind: "text",
    placeholder: "host[:port]",
    default: undefined,
    defaultText: "--bind and --port",
    help: "address at which clients and other nodes reach this node",
  },
  "announce-tls-port": {
    kind: "count",
    min: 1,
    max: 65_535,
    default: undefined,
    defaultText: "--tls-port",
    help: "port at which TLS clients reach the host of --announce",
  },
  "announce-sentinel-port": {
    kind: "count",
    min: 1,
    max: 65_535,
    default: undefined,
    defaultText: "--sentinel-port",
    help: "sentinel port to announce to clients",
  },
  "announce-peer": {
    kind: "text",
    placeholder: "host:port",
    default: undefined,
    defaultText: "the host of --announce and --peer-port",
    help: "address for other nodes",
  },
  etcd: {
    kind: "list",
    placeholder: "url",
    default: [],
    help: "join the cluster whose log is in this etcd: https://HOST:PORT of each member",
    see: "etcd.md",
  },
  "etcd-dir": {
    kind: "text",
    placeholder: "dir",
    default: undefined,
    defaultText: "--data-dir plus -etcd",
    help: "files of the etcd that `cluster init` or `join` runs",
    see: "machines.md",
  },
  "etcd-program": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    defaultText: "Strongroom's own, or else the one in PATH",
    help: "etcd program that `cluster init` or `join` runs",
    see: "machines.md#processes-and-files",
  },
  "cluster-enabled": {
    kind: "choice",
    choices: ["yes", "no"],
    default: undefined,
    defaultText: "no for one group",
    help: "whether a new cluster looks like a Redis Cluster to clients; later, use CONFIG SET",
    see: "cluster.md#standalone-or-cluster-mode",
  },
  founders: {
    kind: "count",
    min: 1,
    max: 1000,
    default: undefined,
    help: "number of nodes in the group; this many empty nodes together create a new database",
    see: "cluster.md#set-up",
    node: true,
  },
  group: {
    kind: "count",
    min: 0,
    max: 999,
    default: 0,
    help: "number of the group that this node belongs to",
    see: "cluster.md#several-groups",
  },
  groups: {
    kind: "count",
    min: 1,
    max: 1000,
    default: 1,
    help: "number of groups among which a new cluster divides its hash slots",
    details: "It has no effect once the cluster exists.",
  },
  "cluster-id": {
    kind: "text",
    placeholder: "hex",
    default: undefined,
    help: "join only the group with this id, as in `keys status`, and never create a new one",
    details: "The id has 32 hexadecimal digits. `cluster join` sets it.",
    see: "cluster.md#add-a-node",
    node: true,
    library:
      "Refuse any database other than the one with this id, and never create one. 32 hex " +
      "digits.",
  },
  "peer-key-min": {
    kind: "count",
    min: 0,
    max: 0xffff_ffff,
    default: 0,
    help: "refuse to run with a peer key below this id; a join token sets it",
    hidden: true,
    see: "keks.md#after-a-leak",
    node: true,
  },
  "peer-port": {
    kind: "count",
    min: 1,
    max: 65_535,
    default: 6382,
    help: "port for the other nodes of the cluster; their connections are encrypted",
  },
  "node-id": {
    kind: "text",
    placeholder: "name",
    default: undefined,
    defaultText: "random",
    help: "name of this node, which is saved with the data",
    node: true,
    library: true,
  },
} as const satisfies Section;

export const failoverSettings = {
  "recovery-wait-ms": {
    kind: "count",
    min: 0,
    max: 3_600_000,
    default: undefined,
    hidden: true,
    help: "for tests: how long `cluster recover` waits for all leader leases to expire",
    defaultText: "33000",
    node: true,
  },
  "keep-leader": {
    kind: "switch",
    default: false,
    help: "do not spread the groups' leaders across machines, or move etcd's leader to the group's",
    node: true,
  },
  "failure-timeout": {
    kind: "duration",
    min: 1000,
    max: 30_000,
    default: 2000,
    help: "how long the leader may be silent before another node takes over, from 1s to 30s",
  },
  copies: {
    kind: "count",
    min: 1,
    max: 9,
    default: 2,
    help: "stores that must hold a log entry before etcd drops it; 1 for a single-node group",
  },
  "confirm-reads": {
    kind: "switch",
    default: false,
    help: "confirm every read with etcd; for virtual machines whose clocks stop during a pause",
  },
} as const satisfies Section;

export const etcdSettings = {
  "etcd-root": {
    kind: "text",
    placeholder: "prefix",
    default: "/strongroom",
    help: "prefix of the cluster's keys in etcd; each cluster needs its own",
  },
  "etcd-ca": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "CA certificates that verify etcd, PEM; required with https://",
  },
  "etcd-cert": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "client certificate for etcd, PEM",
  },
  "etcd-key": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "private key of --etcd-cert, PEM",
  },
  "etcd-user": {
    kind: "text",
    placeholder: "name",
    default: undefined,
    help: "user name for etcd",
  },
  "etcd-password": {
    kind: "text",
    placeholder: "password",
    default: undefined,
    secret: true,
    help: "password for etcd; set it in the environment to hide it from the process list",
  },
  "directory-etcd": {
    kind: "list",
    placeholder: "url",
    default: [],
    defaultText: "--etcd",
    help: "etcd in which groups with different --etcd find each other",
    see: "several-etcds.md",
  },
  "directory-etcd-ca": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    defaultText: "the system's",
    help: "CA certificates that verify --directory-etcd, PEM",
  },
  "directory-etcd-cert": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "client certificate for --directory-etcd, PEM",
  },
  "directory-etcd-key": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "private key of --directory-etcd-cert, PEM",
  },
  "directory-etcd-user": {
    kind: "text",
    placeholder: "name",
    default: undefined,
    help: "user name for --directory-etcd, which never gets the login for --etcd",
  },
  "directory-etcd-password": {
    kind: "text",
    placeholder: "password",
    default: undefined,
    secret: true,
    help: "password for --directory-etcd; set it in the environment",
  },
} as const satisfies Section;

export const sentinelSettings = {
  "sentinel-name": {
    kind: "list",
    placeholder: "name",
    default: ["mymaster"],
    help: "name of the master that SENTINEL MASTERS lists, for clients configured for Sentinel",
    see: "cluster.md#sentinel-clients",
  },
  "sentinel-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 0,
    help: "port for Sentinel clients, such as 26379, which serves no data; 0 disables it",
  },
  "sentinel-tls": {
    kind: "switch",
    default: false,
    help: "use TLS on the sentinel port, with the certificate from --tls-cert",
  },
  "sentinel-password": {
    kind: "text",
    placeholder: "password",
    default: undefined,
    secret: true,
    help: "password for the sentinel port; set it in the environment",
  },
} as const satisfies Section;
