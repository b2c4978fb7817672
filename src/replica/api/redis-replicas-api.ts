/**
 * The interface through which the Redis server lets Redis replicas and `redis-cli --rdb` follow a
 * node. Offsets count the bytes of the replication stream. See docs/moving-back-to-redis.md.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";
import type { SettingValues } from "../../settings/table.ts";

/** The values of `--redis-replicas`: the oldest kind of server that follows the node. */
export type RedisReplicaMode = SettingValues["redis-replicas"];

/** What a client has stated with REPLCONF before it asks for the data. */
export interface RedisHandshake {
  /** The port on which the replica listens, or 0 if the client is not a server. */
  port: number;
  /** True if a marker may end the snapshot. Otherwise its length must be sent first. */
  acceptsEndMarker: boolean;
  /** Only Valkey states its version. 0 if the client has not stated one. */
  valkeyMajor: number;
  /** True if the client wants no changes after the snapshot. */
  isSnapshotOnly: boolean;
  /** The contents of the snapshot. */
  contents: "all" | "functions" | "nothing";
}

export interface RedisSyncRequest extends Readonly<RedisHandshake> {
  /** The client's IP address, or "unix". */
  readonly host: string;
  /** The stream and the offset at which PSYNC wants to continue. Null for SYNC. */
  readonly position: { readonly id: string; readonly offset: number } | null;
}

/** The CONFIG parameters that apply to Redis replicas. */
export interface RedisReplicaLimits {
  readonly backlogBytes: number;
  /** Time without replicas after which changes are no longer recorded. 0 means never. */
  readonly backlogTtlMs: number;
  readonly timeoutMs: number;
  readonly pingPeriodMs: number;
  /** The limits on unsent bytes. The soft limit is disabled by 0. */
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softMs: number;
}

/** The connection of a Redis replica. */
export interface RedisReplicaSink {
  /** The number of bytes that the client has sent so far. */
  readonly receivedBytes: number;
  /** Returns the current settings, which CONFIG SET may change at any time. */
  limits(): RedisReplicaLimits;
  /** Called once, before the first byte of data. */
  started(resync: "full" | "partial"): void;
  /** Copies the bytes into the connection's output. */
  write(bytes: Buffer): void;
  /** Resolves in a later event loop iteration, once the connection has room for more output. */
  ready(): Promise<void>;
  /**
   * Called once, after which nothing more is written.
   * @param error - Null if the client has left, or has received everything that it asked for.
   */
  ended(error: StrongroomError | null): void;
}

export interface RedisReplicaLink {
  /** Handles REPLCONF ACK. */
  acknowledge(offset: number): void;
  /** Stops sending immediately. Idempotent. */
  close(error: StrongroomError | null): void;
}

export interface RedisReplicaStatus {
  readonly host: string;
  readonly port: number;
  readonly state: "waiting" | "sending" | "loading" | "online";
  /** The last acknowledged offset. */
  readonly offset: number;
  /**
   * The approximate size in bytes of the changes that the replica has not acknowledged, including
   * writes that this node has not applied yet. It is 0 only if there are none, and -1 if it is
   * unknown because the replica is not online or the node cannot reach its leader.
   */
  readonly behind: number;
}

export interface RedisReplicasStatus {
  readonly replicas: readonly RedisReplicaStatus[];
  /** Null while no changes are recorded. */
  readonly backlog: { readonly id: string; readonly start: number; readonly end: number } | null;
  /** Counters since the node started, or last loaded a snapshot from another node. */
  readonly fullResyncs: number;
  readonly partialResyncs: number;
  readonly refusedPartialResyncs: number;
  readonly sentBytes: number;
}

export interface RedisReplicas {
  /** Starts serving a client. Failures are reported to `sink.ended`, but not during this call. */
  open(request: RedisSyncRequest, sink: RedisReplicaSink): RedisReplicaLink;
  /** Null with `--redis-replicas off`. */
  status(): RedisReplicasStatus | null;
  /** Disconnects the replicas that are receiving a snapshot. Resolves when its files are gone. */
  abortSnapshot(): Promise<void>;
}
