/**
 * Generated from the table in src/settings by `npm run settings:doc`. Do not edit.
 * @module
 */

/** The settings of `strongroom serve` that also apply to an embedded node. */
export interface LibrarySettings {
  /** Data directory. Only one process can use it at a time. Needed unless `temporary` is set. */
  readonly dataDir?: string | undefined;
  /** Directory that records which database `dataDir` holds. Default: `~/.strongroom`. */
  readonly stateDir?: string | undefined;
  /** KEKs, such as `file:PATH` or `env:NAME`. Any one of them can open the data. */
  readonly kek?: string | readonly string[] | undefined;
  /**
   * Memory for cached data; the database can be much larger. This includes data that is being
   * flushed. In bytes. Default: about a quarter of the memory.
   */
  readonly cacheBytes?: number | undefined;
  /**
   * `migrate`: also serve data that is not fully encrypted yet; `off`: for development only.
   * Default: on.
   */
  readonly encryption?: "on" | "off" | "migrate" | undefined;
  /**
   * Rotate keys after 30d, 100gb or 1000000writes; storage:30d or log:30d for only one key.
   * Default: none.
   */
  readonly rotateAfter?: readonly string[] | undefined;
  /**
   * Rotate the storage and log keys at each start, unless they are less than an hour old. Default:
   * false.
   */
  readonly rotateOnStartup?: boolean | undefined;
  /**
   * Erase deleted data from nodes and backups (not etcd) within this time, such as 30d. To erase it
   * from an external etcd, you also need a new KEK. In milliseconds, or a string such as `5m`.
   * Default: none.
   */
  readonly eraseWithin?: number | string | undefined;
  /**
   * Close the database and emit `locked` if no KEK has opened its keys for this long: milliseconds,
   * or a string such as `5m`. `open` then waits for a KEK that is disabled, denied or missing.
   */
  readonly lockWithoutKek?: number | string | undefined;
  /**
   * Compress records of 4 KiB or more (zstd); their sizes then reveal something about them.
   * Default: false.
   */
  readonly compress?: boolean | undefined;
  /**
   * Path of the audit log, outside the data directory; off disables it. Default: audit.jsonl in
   * `stateDir`.
   */
  readonly auditLog?: string | undefined;
  /**
   * Keep audit files at least this long, such as 400d, whatever their size. In milliseconds, or a
   * string such as `5m`. Default: none.
   */
  readonly auditKeep?: number | string | undefined;
  /**
   * Limit on the data set size, in memory or on disk, as in Redis; 0 means no limit. In bytes.
   * Default: 0.
   */
  readonly maxmemory?: number | undefined;
  /**
   * Which keys are evicted at `maxmemory`; `noeviction`: writes are refused instead. Default:
   * noeviction.
   */
  readonly maxmemoryPolicy?: string | undefined;
  /**
   * Keyspace events that clients can subscribe to, as in Redis, such as KEA; empty: none. Default:
   * none.
   */
  readonly notifyKeyspaceEvents?: string | undefined;
  /**
   * Maximum size of a string value (proto-max-bulk-len in Redis). In bytes. Default: 512mb, or less
   * on a small machine.
   */
  readonly valueBytesMax?: number | undefined;
  /**
   * Work limit for one command, transaction or script; the default is about ten seconds. The
   * minimum is 100000. Other clients wait during that time, so lower the limit if no client needs
   * that much. Default: 2147483647.
   */
  readonly workBudget?: number | undefined;
  /**
   * Milliseconds after which a read or a read-only script fails; 0 means no limit. The error is
   * `READ_TIMED_OUT`. The configuration file and CONFIG also accept the name `lua-time-limit`.
   * Default: 5000.
   */
  readonly busyReplyThreshold?: number | undefined;
  /**
   * Memory for the key index, which limits the number of keys. In bytes. Default: up to three
   * quarters of the memory.
   */
  readonly indexBytesMax?: number | undefined;
  /**
   * Memory for search indexes and their cursors. In bytes. Default: a quarter of the memory, or 32
   * MiB of 192.
   */
  readonly searchBytesMax?: number | undefined;
  /** With off, start without building any search index; queries then fail. Default: on. */
  readonly searchIndexing?: "on" | "off" | undefined;
  /** Milliseconds of work after which a search query without TIMEOUT fails. Default: 500. */
  readonly searchTimeout?: number | undefined;
  /** Highest TIMEOUT that a search query can request, in milliseconds. Default: 1000. */
  readonly searchTimeoutMax?: number | undefined;
  /** Dialect of a search query without DIALECT. Default: 1. */
  readonly searchDefaultDialect?: number | undefined;
  /**
   * Verify the whole store in the background this often, to find corruption early. In milliseconds,
   * or a string such as `5m`. Default: 7d.
   */
  readonly scrubInterval?: number | string | undefined;
  /**
   * After a start, load all data into the cache in the background, if it fits. With `off`, a record
   * stays encrypted on disk until a client uses it, but scripts and writes are then slower.
   * Default: on.
   */
  readonly cacheWarmup?: "on" | "off" | undefined;
  /**
   * Unflushed bytes at which a flush to the store starts. Default: 16 MiB, or the size of a segment
   * if that is smaller.
   */
  readonly flushBytes?: number | undefined;
  /** Maximum time between a change and its flush to the store, in milliseconds. Default: 2000. */
  readonly flushIntervalMs?: number | undefined;
  /**
   * Maximum size of a store segment. In bytes. Default: 64mb, or 1/32 of a smaller volume or
   * memory.
   */
  readonly segmentBytes?: number | undefined;
  /** Maximum size of a log file. In bytes. Default: 64mb, or 1/32 of a smaller volume. */
  readonly logFileBytes?: number | undefined;
  /**
   * Keep a continuous, encrypted backup in this directory, or at s3://BUCKET/PATH. Default: none.
   */
  readonly backup?: string | undefined;
  /** Address of an S3-compatible service. Default: AWS_ENDPOINT_URL, or Amazon S3. */
  readonly backupEndpoint?: string | undefined;
  /**
   * Use path-style or virtual-hosted-style bucket URLs; auto follows the AWS profile. Default:
   * auto.
   */
  readonly backupAddressing?: "auto" | "path" | "virtual" | undefined;
  /**
   * Server-side encryption to request for each upload, if the bucket's policy requires it. Default:
   * none.
   */
  readonly backupSse?: "none" | "AES256" | "aws:kms" | "aws:kms:dsse" | undefined;
  /** Id or ARN of the KMS key for `backupSse` aws:kms. Default: the bucket's key. */
  readonly backupSseKey?: string | undefined;
  /**
   * Never delete at the destination; `backup cleanup` does that with other credentials. Default:
   * false.
   */
  readonly backupAppendOnly?: boolean | undefined;
  /**
   * Retention period for point-in-time recovery. In milliseconds, or a string such as `5m`.
   * Default: 7d.
   */
  readonly backupKeep?: number | string | undefined;
  /**
   * Amount of log to retain while the destination is down; beyond it the backup has a gap. In
   * bytes. Default: 1gb.
   */
  readonly backupHold?: number | undefined;
  /**
   * Start even if the backup has newer data, and begin a new timeline next to it. Default: false.
   */
  readonly backupNewTimeline?: boolean | undefined;
  /** Refuse to start if the destination does not respond within 5 seconds. Default: false. */
  readonly backupRequired?: boolean | undefined;
  /** Refuse any database other than the one with this id, and never create one. 32 hex digits. */
  readonly clusterId?: string | undefined;
  /** Name of this node, which is saved with the data. Default: random. */
  readonly nodeId?: string | undefined;
  /** Index of a log entry to skip at this start; its writes are permanently lost. Default: none. */
  readonly skipEntry?: number | undefined;
  /**
   * Which side wins if the options differ from the stored settings after a restore. It has no
   * effect on later edits of those options. Default: none.
   */
  readonly preferSettings?: "stored" | "startup" | undefined;
  /**
   * Replace a corrupted or foreign encryption/keys.json with one rebuilt from the store. Default:
   * false.
   */
  readonly rebuildSidecar?: boolean | undefined;
  /**
   * `trusted`: confirm the clock at this start, however far it is from the last commit. Later steps
   * of the clock are checked as with `guarded`. Default: guarded.
   */
  readonly clock?: "guarded" | "trusted" | undefined;
}
