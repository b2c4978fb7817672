/**
 * The interface of a running node for its servers, the command line and the library.
 * @module
 */

import type { FailingJob } from "../../base/job.ts";
import type { Encryption } from "../../control/guards.ts";
import type { BucketOptions } from "../../platform/objects/bucket-options.ts";
import type { BackupStatus } from "./backup-api.ts";
import type { ErasureSummary } from "./erasure-api.ts";
import type { RedisReplicaMode, RedisReplicasStatus } from "./redis-replicas-api.ts";

type AppendFsync = "always" | "everysec";

/** Settings of a node. Sizes are in bytes. Each setting is a flag of `serve` with the same name. */
export interface NodeOptions extends BucketOptions {
  readonly dataDir: string;
  /** Directory that records which database `dataDir` holds. Default: `~/.strongroom`. */
  readonly stateDir?: string;
  /** True if a new database may replace the recorded one once `dataDir` has been deleted. */
  readonly isDisposable?: boolean;
  /** The TCP ports for clients, by which a copy that runs beside its original is recognized. */
  readonly clientPorts?: readonly number[];
  /** KEK specs, `file:PATH` or `env:NAME`. Every KEK in the list wraps every new DEK. */
  readonly keks: readonly string[];
  readonly encryption: Encryption;
  /** Size limit of the resident set. Default 256 MiB. */
  readonly cacheBytes: number;
  /** Memory for the key index, in bytes. If 0 or absent, it follows from the machine's memory. */
  readonly indexBytesMax?: number | undefined;
  /** Compress string values of 4 KiB or more with zstd before sealing. */
  readonly compress: boolean;
  /**
   * With `everysec`, a crash may lose the last second of writes. Applies only to an embedded log.
   */
  readonly appendfsync?: AppendFsync;
  /** Ignore a keyring file that fails verification, and rebuild it from the store. */
  readonly rebuildSidecar?: boolean;
  /**
   * Number of empty nodes that together create a new cluster database. By default, none is created.
   */
  readonly founders?: number | undefined;
  /** The identity of a cluster that is founded, or converted from a single node. */
  readonly clusterEnabled?: boolean | undefined;
  /** Milliseconds that a recovery waits after it has closed the log. Default 33 s. */
  readonly recoveryWaitMs?: number | undefined;
  /** Index of a log entry to skip at startup. Its writes are lost. */
  readonly skipEntry?: number | undefined;
  /** Refuse any database other than the one with this id, and never create one. 32 hex digits. */
  readonly clusterId?: string | undefined;
  /** Refuse to run in a cluster with a peer key below this id. Default 0. */
  readonly peerKeyMin?: number | undefined;
  /** Never hand over leadership in order to balance leaders across machines. */
  readonly keepsLeader?: boolean;
  /** Name of this node. Default: generated once and kept in the data directory. */
  readonly nodeId?: string | undefined;
  /** Largest value in bytes (proto-max-bulk-len). Default 512 MiB. */
  readonly valueBytesMax: number;
  /**
   * Work budget of one command, transaction or script, from 100,000 units to 2^31 - 1 (the
   * default).
   */
  readonly workBudget?: number;
  /**
   * Milliseconds after which a read or a read-only script is aborted. Default 5000; 0 disables the
   * limit.
   */
  readonly busyReplyThreshold?: number;
  /** Memory for search indexes and their cursors, in bytes. Default: a quarter of the memory. */
  readonly searchBytesMax?: number | undefined;
  /** Time limit for a query without TIMEOUT, in milliseconds. Default: 500. */
  readonly searchTimeout?: number;
  /** The highest TIMEOUT that a query can request, in milliseconds. Default: 1000. */
  readonly searchTimeoutMax?: number;
  /** With `off`, the node builds no search index, and queries fail. Default: `on`. */
  readonly searchIndexing?: "on" | "off";
  /** The dialect of a query without DIALECT, from 1 (the default) to 4. */
  readonly searchDefaultDialect?: number;
  /**
   * `trusted` confirms the clock as it is at the start, however far it is from the last commit.
   * Later steps are checked as with `guarded`, the default.
   */
  readonly clock?: "guarded" | "trusted";
  /**
   * If `on` (the default), all data is loaded into the cache in the background after startup,
   * provided that it fits.
   */
  readonly cacheWarmup?: "on" | "off";
  /** Which Redis servers may follow this node, and receive its data in plaintext. Default off. */
  readonly redisReplicas?: RedisReplicaMode;
  /** True if those servers have a JSON module. Otherwise a JSON document disconnects them. */
  readonly redisReplicasJson?: boolean;
  /** Unflushed bytes at which a flush to the store starts. Default 16 MiB. */
  readonly flushBytes?: number;
  /** Maximum time that a change stays unflushed. Default 2000 ms. */
  readonly flushIntervalMs?: number;
  /** The node stops proposing writes above this many unflushed bytes. Default 256 MiB. */
  readonly pinnedBytes?: number;
  /** Limits at which keys are rotated: `30d`, `storage:100gb`, `log:1000000writes`. */
  readonly rotateAfter?: readonly string[];
  /** Rotate the storage key and the log key right after startup. */
  readonly rotateOnStartup?: boolean;
  /** Erase deleted data from all nodes within this many milliseconds. Default: only on request. */
  readonly eraseWithinMs?: number | undefined;
  /**
   * Lock the node if no KEK has been able to unwrap its keys for this many milliseconds. Default:
   * never.
   */
  readonly lockWithoutKekMs?: number | undefined;
  /** Milliseconds between two verifications of the whole store, or Infinity. Default 7 days. */
  readonly scrubIntervalMs?: number | undefined;
  /** Destination of the continuous backup: a directory, or `s3://BUCKET/PATH`. Default: none. */
  readonly backup?: string | undefined;
  /** Never delete objects at the destination. `strongroom backup cleanup` deletes them instead. */
  readonly backupAppendOnly?: boolean | undefined;
  /** Retention period of the backup, in milliseconds. Default 7 days. */
  readonly backupKeepMs?: number | undefined;
  /** Maximum number of bytes that the node retains while the destination is down. Default 1 GiB. */
  readonly backupHold?: number | undefined;
  /** Start even if the backup is newer than the data, and begin a new timeline. */
  readonly backupNewTimeline?: boolean | undefined;
  /** Refuse to start while the destination is unreachable. */
  readonly backupRequired?: boolean | undefined;
  /** Milliseconds between two uploads of entries. Tests shorten it. Default 700. */
  readonly backupIntervalMs?: number | undefined;
  /** Size at which a store segment is closed. */
  readonly segmentBytes?: number;
  /** Size at which a log file is closed. */
  readonly logFileBytes?: number;
  /** Seal and write store runs in a worker thread. Tests may turn this off. Default true. */
  readonly worker?: boolean;
}

export interface KeyStatus {
  readonly id: number;
  readonly purpose: "storage" | "log" | "index" | "peer";
  readonly state: "active" | "decrypt-only" | "fenced" | "retired";
  readonly bytes: number;
  readonly records: number;
}

/** A counter that is running out. */
export type NearLimit = "keyring" | "epochs" | "flushes";

export interface NodeStatus {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly encryption: boolean;
  /**
   * `waiting` means that a cluster member cannot follow the log. `writesRefused` gives the reason.
   */
  readonly state: "serving" | "waiting" | "halted" | "stopping";
  readonly haltReason?: string;
  /**
   * The error that a write would currently fail with, such as a full disk, a wrong clock or a halt.
   * Absent if writes are accepted.
   */
  readonly writesRefused?: string;
  readonly appliedIndex: number;
  readonly durableIndex: number;
  readonly log: { readonly first: number; readonly last: number; readonly bytes: number };
  readonly store: { readonly bytes: number; readonly deadBytes: number; readonly segments: number };
  readonly resident: {
    readonly bytes: number;
    readonly limit: number;
    readonly dirtyBytes: number;
  };
  readonly active: Readonly<Record<KeyStatus["purpose"], number>>;
  readonly keys: readonly KeyStatus[];
  readonly primitives: "native" | "node";
  /** How a cluster presents itself to clients. Absent on a single node, and before joining. */
  readonly clientMode?: "standalone" | "cluster";
  /** See `Primitives.fipsMode`. */
  readonly fipsMode?: boolean;
  /** Present if the node replies to writes before they are durable. */
  readonly appendfsync?: "everysec";
  /** The program version. It is empty in an embedded node, and the admin port omits it. */
  readonly version?: string;
  /** The feature level of the database, and the highest one that this node supports. */
  readonly featureLevel: number;
  readonly featureLevelMax: number;
  /** After an upgrade, the keys that may still have files in an old format. Absent if none. */
  readonly oldFormatKeys?: readonly number[];
  /** Absent if there are none. The admin port reports them as risks instead. */
  readonly nearLimits?: readonly NearLimit[];
  /** Absent for a node with an embedded log. */
  readonly cluster?: ClusterStatus;
  /** Absent until the node is serving. */
  readonly erasure?: ErasureSummary;
  /** Absent if no backup is configured. */
  readonly backup?: BackupStatus;
  /** Absent with `--redis-replicas off`. */
  readonly redisReplicas?: RedisReplicasStatus;
  /** The public key for `audit verify`, as 64 hex digits. Absent without encryption. */
  readonly auditKey?: string;
  /** Background jobs that keep failing, each with its last error. Absent if there are none. */
  readonly failingJobs?: readonly FailingJob[];
  /**
   * Present while the node builds search indexes that existed before, for example after a start.
   */
  readonly rebuildsSearch?: true;
  /** The admin port omits it here, and reports it with each member. */
  readonly scrub?: ScrubStatus;
}

/** The background verification of a node's store. */
export interface ScrubStatus {
  /** When the last pass was complete, in milliseconds since 1970, or 0 if none has been. */
  readonly completedMs: number;
  readonly isRunning: boolean;
  /** The fraction of the store that the running pass has verified. */
  readonly share: number;
  readonly corruptedSegments: number;
}

export interface ClusterStatus {
  /** The role is `leader` only with a valid leader lease. */
  readonly role: "leader" | "follower";
  /** Set if the node has neither been the leader nor reached it for 5 s; otherwise null. */
  readonly cutOff: string | null;
  /** Id of the leader, or null if there is none. */
  readonly leader: string | null;
  /** Ids of the KEKs that the node has opened. */
  readonly kekIds: readonly string[];
  /** Ids of the KEKs that the node would open at its next start. */
  readonly configuredKekIds: readonly string[];
  /** The lowest peer key that the node accepts, by group. */
  readonly peerKeyFloors: Readonly<Record<number, number>>;
  /** Ids of the keys that the node has unwrapped. */
  readonly heldKeys: readonly number[];
  /** The reason why the node could not encrypt its data, or null if there was no problem. */
  readonly incapable: string | null;
  /** What etcd has left from before a migration to encryption: live entries, or only old files. */
  readonly plaintextInEtcd?: "entries" | "files";
  /** Progress of an outgoing slot migration: the fraction of keys scanned, from 0 to 1. */
  readonly movedShare?: number;
}

export interface RotateResult {
  readonly keyId: number;
  readonly appliedIndex: number;
}

/** Totals over the search indexes of a node. */
export interface SearchMetrics {
  /** The number of indexes in each state. */
  readonly ready: number;
  readonly building: number;
  readonly discarded: number;
  readonly suspended: number;
  readonly documents: number;
  /** Documents that cannot be indexed, for example because a value has the wrong type. */
  readonly failures: number;
  /** Changed keys that have not been indexed yet. */
  readonly backlog: number;
  readonly cursors: number;
  readonly bytes: number;
  readonly bytesMax: number;
}
