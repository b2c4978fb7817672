/**
 * The `serve` settings for cluster nodes.
 * @module
 */
import type { Setting } from "./spec.ts";

export const clusterSettings = {
  etcd: {
    kind: "list",
    placeholder: "url",
    default: [],
    help: "join the cluster whose log is in this etcd: https://HOST:PORT of each member",
  },
  "sentinel-name": {
    kind: "list",
    placeholder: "name",
    default: ["mymaster"],
    help: "name of the master that SENTINEL MASTERS lists, for clients configured for Sentinel",
  },
  founders: {
    kind: "count",
    min: 1,
    max: 1000,
    default: undefined,
    help: "number of nodes in the group; this many empty nodes together create a new database",
  },
  "recovery-wait-ms": {
    kind: "count",
    min: 0,
    max: 3_600_000,
    default: undefined,
    hidden: true,
    help: "for tests: how long `cluster recover` waits for all leader leases to expire",
  },
  "etcd-root": {
    kind: "text",
    placeholder: "prefix",
    default: "/strongroom",
    help: "prefix of the cluster's keys in etcd; each cluster needs its own",
  },
  group: {
    kind: "count",
    min: 0,
    max: 999,
    default: 0,
    help: "number of the group that this node belongs to",
  },
  groups: {
    kind: "count",
    min: 1,
    max: 1000,
    default: 1,
    help: "number of groups among which a new cluster divides its hash slots",
  },
  "cluster-id": {
    kind: "text",
    placeholder: "hex",
    default: undefined,
    help: "join only the group with this id, as in `keys status`, and never create a new one",
  },
  "peer-key-min": {
    kind: "count",
    min: 0,
    max: 0xffff_ffff,
    default: 0,
    help: "refuse to run with a peer key below this id; a join token sets it",
  },
  "keep-leader": {
    kind: "switch",
    default: false,
    help: "do not hand over leadership to spread the groups' leaders across machines",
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
  "etcd-ca": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "CA certificates that verify etcd, PEM; default: the system's",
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
    help: "private key of that certificate, PEM",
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
  "peer-port": {
    kind: "count",
    min: 1,
    max: 65_535,
    default: 6382,
    help: "port for the other nodes of the cluster; their connections are encrypted",
  },
  announce: {
    kind: "text",
    placeholder: "host:port",
    default: undefined,
    help: "address at which clients and other nodes reach this node; default: --bind and --port",
  },
  "announce-tls-port": {
    kind: "count",
    min: 1,
    max: 65_535,
    default: undefined,
    help: "port at which TLS clients reach the host of --announce; default: --tls-port",
  },
  "announce-peer": {
    kind: "text",
    placeholder: "host:port",
    default: undefined,
    help: "address for other nodes; default: the host of --announce and --peer-port",
  },
} as const satisfies Record<string, Setting>;
