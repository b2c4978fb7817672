/**
 * What the engine counts and measures for INFO, LATENCY and the metrics.
 * @module
 */

import type { ScriptCounts } from "../../state/commands/scripting/stored-scripts.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";

/** One database in the keyspace section of INFO. */
export interface DatabaseInfo {
  readonly db: number;
  readonly keys: number;
  readonly expires: number;
  /** Average remaining TTL of the keys with an expiry, in ms; 0 if it is not known yet. */
  readonly lifetimeMs: number;
}

/** Counters since the process started. */
export interface EngineCounters {
  readonly expiredKeys: number;
  readonly expiredFields: number;
  readonly evictedKeys: number;
  /**
   * Estimated fraction of the keys with an expiry that have expired but have not been deleted yet.
   */
  readonly stalePercent: number;
  /**
   * Number of active expiry steps that found more expired keys than they could propose for
   * deletion.
   */
  readonly expiryLimited: number;
  /** Number of corrupted records and pages that the node has tried to read. */
  readonly corruptedRecords: number;
  readonly keyspaceHits: number;
  readonly keyspaceMisses: number;
}

/** Sizes for INFO memory. */
export interface DataFigures {
  /** The current and peak values of the size that `maxmemory` limits. */
  readonly bytes: number;
  readonly peakBytes: number;
  /** Memory used by the store's index. */
  readonly indexBytes: number;
  readonly index: IndexUsage;
  /** True if all data is in the cache. */
  readonly isCached: boolean;
}

export interface IndexUsage {
  /** The keys and pages in the store. */
  readonly records: number;
  /** How many of them fit into the index of every node of the group. */
  readonly recordsMax: number;
}

/** The state of the disk writes, for INFO persistence. */
export interface SaveStatus {
  /** Number of flushes since the process started. */
  readonly flushes: number;
  /** Duration of the last flush in ms, or -1 if there has been none. */
  readonly lastTookMs: number;
  /** True if the last flush failed. */
  readonly storeFails: boolean;
  /** True if writes are refused because the log or the store cannot accept them. */
  readonly logFails: boolean;
  /** The free space of the data directory's volume, without the node's reserve. */
  readonly diskFreeBytes: number;
}

/** Sources of latency, identified by Redis's event names. */
export type LatencyEvent =
  /** Time from the append of a batch until it is durable. */
  | "aof-fsync-always"
  /** One step of active expiry. */
  | "expire-cycle"
  /** Eviction from the cache. */
  | "eviction-cycle";

export interface LatencyProbe {
  /** Measure every command, not only those that may be slow. */
  timesAll: boolean;
  /** Report each write to `Client.runsWrite`, for MONITOR. It requires `timesAll`. */
  showsAll: boolean;
  /** Sample the commands that are normally fast. */
  sampling: boolean;
  /** Measure latency events. */
  monitoring: boolean;
}

export interface ScriptStats extends ScriptCounts {
  /** Bytes. */
  readonly memory: ScriptRuntime["memory"];
}

/** The figures for INFO and the metrics. */
export interface EngineStatistics {
  counters(): EngineCounters;
  resetCounters(): void;
  databases(): DatabaseInfo[];
  /** The number of stored scripts and functions, and their memory usage. */
  scripts(): ScriptStats;
  /**
   * The number of bytes that count towards `maxmemory`. It is an estimate if there are many
   * unflushed keys.
   */
  dataSize(): DataFigures;
  saves(): SaveStatus;
}
