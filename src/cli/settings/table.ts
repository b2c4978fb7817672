/**
 * The settings of `serve`. Settings with a Redis name have the same meaning as in Redis.
 * @module
 */

import { kekForms } from "../../crypto/kek/spec.ts";
import { redisReplicaModes } from "../../replica/api/redis-replicas-api.ts";
import { evictionPolicies } from "../../state/keyspace/resident/access.ts";
import { backupSettings } from "./backup-table.ts";
import { clusterSettings } from "./cluster-table.ts";
import type { Setting } from "./spec.ts";

const mebibyte = 2 ** 20;
const gibibyte = 2 ** 30;
const dayMs = 86_400_000;

export const settingTable = {
  port: {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 6380,
    help: "TCP port without TLS; 0 disables it",
  },
  bind: {
    kind: "list",
    placeholder: "address",
    default: ["127.0.0.1"],
    redis: true,
    help: "address to listen on, as in redis.conf: * for all, -::1 for ::1 if available",
  },
  "data-dir": {
    kind: "text",
    placeholder: "dir",
    default: "data",
    help: "data directory",
  },
  "state-dir": {
    kind: "text",
    placeholder: "dir",
    default: "~/.strongroom",
    help: "directory for the admin token and the database's identity; not in the data directory",
  },
  kek: {
    kind: "list",
    placeholder: "spec",
    default: [],
    sum: true,
    help:
      "key that encrypts the data keys; if there are several, any one can open the data: " +
      `${kekForms}`,
  },
  "rotate-after": {
    kind: "list",
    placeholder: "limit",
    default: [],
    help: "rotate keys after 30d, 100gb or 1000000writes; storage:30d or log:30d for only one key",
  },
  "rotate-on-startup": {
    kind: "switch",
    default: false,
    help: "rotate the storage and log keys at each start, unless they are less than an hour old",
  },
  "erase-within": {
    kind: "duration",
    min: 1000,
    max: 3650 * dayMs,
    default: undefined,
    help: "erase deleted data from nodes and backups (not etcd) within this time, such as 30d",
  },
  "scrub-interval": {
    kind: "duration",
    min: 1000,
    max: 3650 * dayMs,
    default: 7 * dayMs,
    help: "verify the whole store in the background this often, to find corruption early",
  },
  "lock-without-kek": {
    kind: "duration",
    min: 1000,
    max: 30 * dayMs,
    default: undefined,
    help:
      "stop if no KEK has opened the data keys for this long, such as 5m; a restart then waits " +
      "for a KEK",
  },
  requirepass: {
    kind: "text",
    placeholder: "password",
    default: undefined,
    secret: true,
    help: "password for clients; set it in the environment to hide it from the process list",
  },
  aclfile: {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help:
      "file with ACL users, read at startup; it is plaintext, so keep it out of the data " +
      "directory",
  },
  "cache-bytes": {
    kind: "size",
    min: 4 * mebibyte,
    max: 1024 * gibibyte,
    default: 256 * mebibyte,
    defaultText: "about a quarter of the memory",
    help: "memory for cached data; the database can be much larger",
  },
  encryption: {
    kind: "choice",
    choices: ["on", "off", "migrate"],
    default: "on",
    help: "migrate: also serve data that is not fully encrypted yet; off: for development only",
  },
  "redis-replicas": {
    kind: "choice",
    choices: redisReplicaModes,
    default: "off",
    help: "let this kind of server, and redis-cli --rdb, copy all data in plaintext",
  },
  "redis-replicas-json": {
    kind: "switch",
    default: false,
    help: "the Redis replicas have a JSON module; otherwise a JSON document disconnects them",
  },
  "cache-warmup": {
    kind: "choice",
    choices: ["on", "off"],
    default: "on",
    help: "after a start, load all data into the cache in the background, if it fits",
    hidden: true,
  },
  compress: {
    kind: "switch",
    default: false,
    help: "compress records of 4 KiB or more (zstd); their sizes then reveal something about them",
  },
  appendfsync: {
    kind: "choice",
    choices: ["always", "everysec"],
    default: "always",
    help: "everysec (only as a flag, for one node): a crash loses up to a second of writes",
  },
  "node-id": {
    kind: "text",
    placeholder: "name",
    default: undefined,
    help: "name of this node; random by default, and saved with the data",
  },
  "skip-entry": {
    kind: "count",
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    help: "index of a log entry to skip at this start; its writes are permanently lost",
  },
  "rebuild-sidecar": {
    kind: "switch",
    default: false,
    help: "replace a corrupted or foreign encryption/keys.json with one rebuilt from the store",
  },
  unixsocket: {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "also listen on this Unix socket",
  },
  unixsocketperm: {
    kind: "text",
    placeholder: "mode",
    default: "600",
    help: "mode of the Unix socket, such as 660",
  },
  "tls-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 0,
    help: "TCP port with TLS; 0 disables it",
  },
  "sqs-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 0,
    help: "port for Amazon SQS clients, without TLS, such as 9324; 0 disables it",
  },
  "sqs-tls-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 0,
    help: "port for Amazon SQS clients, with the TLS of --tls-cert; 0 disables it",
  },
  "sqs-url": {
    kind: "text",
    placeholder: "url",
    default: undefined,
    help: "base of queue URLs, such as https://sqs.example; default: the address the client used",
  },
  "sqs-region": {
    kind: "text",
    placeholder: "name",
    default: "us-east-1",
    help: "region in the ARNs of queues",
  },
  "sqs-account": {
    kind: "text",
    placeholder: "id",
    default: "000000000000",
    help: "AWS account id in the URLs and ARNs of queues",
  },
  "tls-cert": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "certificate chain, PEM",
  },
  "tls-key": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "private key of the certificate, PEM",
  },
  "tls-ca": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "CA certificates that verify clients, PEM",
  },
  "tls-auth-clients": {
    kind: "choice",
    choices: ["yes", "no", "optional"],
    default: "yes",
    help: "whether clients need a certificate, if --tls-ca is set",
  },
  "tls-auth-clients-user": {
    kind: "choice",
    choices: ["off", "CN", "URI"],
    default: "off",
    help: "log clients in as the ACL user that this field of their certificate names",
  },
  "protected-mode": {
    kind: "switch",
    default: true,
    help: "without a password, only accept clients from this machine",
  },
  maxclients: {
    kind: "count",
    min: 1,
    max: 1_000_000,
    default: 10_000,
    help: "maximum number of client connections",
  },
  timeout: {
    kind: "count",
    min: 0,
    max: 2 ** 31 - 1,
    default: 0,
    help: "disconnect clients that are idle for this many seconds; 0 disables the timeout",
  },
  "tcp-keepalive": {
    kind: "count",
    min: 0,
    max: 2 ** 31 - 1,
    default: 300,
    help: "seconds between TCP keepalive probes; 0 disables them",
  },
  "enable-debug-command": {
    kind: "choice",
    choices: ["no", "yes", "local"],
    default: "local",
    help: "whether clients may use DEBUG; local: only clients from this machine",
  },
  databases: {
    kind: "count",
    min: 1,
    max: 256,
    default: undefined,
    help: "number of databases for SELECT; starts at 16 and can only grow",
  },
  maxmemory: {
    kind: "size",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: 0,
    help: "limit on the data set size, in memory or on disk, as in Redis; 0 means no limit",
  },
  "maxmemory-policy": {
    kind: "choice",
    choices: evictionPolicies,
    default: "noeviction",
    help: "which keys are evicted at --maxmemory; noeviction: writes are refused instead",
  },
  "maxmemory-samples": {
    kind: "count",
    min: 1,
    max: 64,
    default: 5,
    hidden: true,
    help: "more samples give better eviction choices, but take more time",
  },
  "notify-keyspace-events": {
    kind: "text",
    placeholder: "classes",
    default: "",
    help: "keyspace events that clients can subscribe to, as in Redis, such as KEA; empty: none",
  },
  "hash-max-listpack-entries": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "maximum number of fields of a hash in its compact encoding",
  },
  "hash-max-listpack-value": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "longest field or value in the compact encoding of a hash, in bytes",
  },
  "zset-max-listpack-entries": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "maximum number of members of a sorted set in its compact encoding",
  },
  "zset-max-listpack-value": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "longest member in the compact encoding of a sorted set, in bytes",
  },
  "set-max-intset-entries": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "maximum number of members of a set of integers in its compact encoding",
  },
  "set-max-listpack-entries": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "maximum number of members of a set that preserves insertion order",
  },
  "set-max-listpack-value": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "longest member of a set that preserves insertion order, in bytes",
  },
  "hll-sparse-max-bytes": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    hidden: true,
    help: "maximum size of a HyperLogLog in its sparse encoding, in bytes",
  },
  "value-bytes-max": {
    kind: "size",
    min: mebibyte,
    max: gibibyte,
    default: 512 * mebibyte,
    defaultText: "512mb, or less on a small machine",
    help: "maximum size of a string value (proto-max-bulk-len in Redis)",
  },
  "work-budget": {
    kind: "count",
    min: 100_000,
    max: 2 ** 31 - 1,
    default: 2 ** 31 - 1,
    help: "work limit for one command, transaction or script; the default is about ten seconds",
  },
  "busy-reply-threshold": {
    kind: "count",
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    default: 5000,
    help: "milliseconds after which a read or a read-only script fails; 0 means no limit",
  },
  "index-bytes-max": {
    kind: "size",
    min: mebibyte,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    defaultText: "up to three quarters of the memory",
    help: "memory for the key index, which limits the number of keys",
  },
  "search-bytes-max": {
    kind: "size",
    min: mebibyte,
    max: Number.MAX_SAFE_INTEGER,
    default: undefined,
    defaultText: "a quarter of the memory",
    help: "memory for search indexes and their cursors",
  },
  "search-indexing": {
    kind: "choice",
    choices: ["on", "off"],
    default: "on",
    help: "with off, start without building any search index; queries then fail",
  },
  "search-timeout": {
    kind: "count",
    min: 1,
    max: 10_000,
    default: 500,
    help: "milliseconds of work after which a search query without TIMEOUT fails",
  },
  "search-timeout-max": {
    kind: "count",
    min: 1,
    max: 10_000,
    default: 1000,
    help: "highest TIMEOUT that a search query can request, in milliseconds",
  },
  "search-default-dialect": {
    kind: "count",
    min: 1,
    max: 3,
    default: 1,
    help: "dialect of a search query without DIALECT",
  },
  clock: {
    kind: "choice",
    choices: ["guarded", "trusted"],
    default: "guarded",
    help: "trusted: confirm the clock at this start, however far it is from the last commit",
  },
  "flush-bytes": {
    kind: "size",
    min: 64 * 1024,
    max: 4 * gibibyte,
    default: 16 * mebibyte,
    help: "flush to the store after this many changed bytes",
    hidden: true,
  },
  "flush-interval-ms": {
    kind: "count",
    min: 1,
    max: 3_600_000,
    default: 2000,
    help: "maximum time between a change and its flush to the store",
    hidden: true,
  },
  "segment-bytes": {
    kind: "size",
    min: 256 * 1024,
    max: 2 * gibibyte,
    default: undefined,
    help: "maximum size of a store segment",
    hidden: true,
  },
  "log-file-bytes": {
    kind: "size",
    min: 256 * 1024,
    max: 2 * gibibyte,
    default: undefined,
    help: "maximum size of a log file",
    hidden: true,
  },
  "admin-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: undefined,
    help:
      "port for admin commands, the console, metrics and health checks; 0 picks any free port; " +
      "the default is 6381 if it is free",
  },
  "admin-bind": {
    kind: "text",
    placeholder: "address",
    default: "127.0.0.1",
    help: "address of the admin port; anything but loopback requires --admin-tls-cert",
  },
  "admin-url": {
    kind: "text",
    placeholder: "url",
    default: undefined,
    help: "public URL of the console behind a reverse proxy, such as https://ops.example.com/db",
  },
  "admin-tls-cert": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "certificate chain of the admin port, PEM",
  },
  "admin-tls-key": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "private key of the admin certificate, PEM",
  },
  "admin-tls-ca": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "CA certificates, PEM; admin clients with a certificate issued by them need no token",
  },
  "health-port": {
    kind: "count",
    min: 0,
    max: 65_535,
    default: 0,
    help: "port for /healthz, /readyz and /leaderz, without TLS or credentials; 0 disables it",
  },
  "health-bind": {
    kind: "text",
    placeholder: "address",
    default: "*",
    help: "address of the health port; * for all",
  },
  "health-metrics": {
    kind: "switch",
    default: false,
    help: "also serve /metrics on the health port, to anyone who can reach it",
  },
  "accept-risk": {
    kind: "list",
    placeholder: "name",
    default: [],
    help: "a risk that `strongroom health` should no longer report, such as no-tls",
  },
  ...clusterSettings,
  ...backupSettings,
  "audit-log": {
    kind: "text",
    placeholder: "path",
    default: undefined,
    help: "path of the audit log, outside the data directory; default: in --state-dir; off: none",
  },
  "audit-logins": {
    kind: "switch",
    default: false,
    help: "also record successful logins in the audit log",
  },
  "log-level": {
    kind: "choice",
    choices: ["trace", "debug", "info", "warn", "error", "fatal", "silent"],
    default: "info",
    help: "minimum level of logged messages",
  },
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof settingTable;

export const settingNames = Object.keys(settingTable) as SettingName[];

/** Returns a setting's table row, or null for an unknown name. */
export function findSetting(name: string): Setting | null {
  return Object.hasOwn(settingTable, name) ? settingTable[name as SettingName] : null;
}

/** Used by the banner and `strongroom status`. */
export const everysecText = "appendfsync everysec: A CRASH LOSES up to a second of writes";
