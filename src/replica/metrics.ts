/**
 * Collects the metrics of a node from the counters of its parts. They contain no key names and no
 * values.
 * @module
 */

import type { AlarmEvent } from "../base/alarm.ts";
import type { JobFailure } from "../base/job.ts";
import type { StoreStats } from "../storage/store/store.ts";
import type { NodeStatus, SearchMetrics } from "./api/api.ts";
import type { QueueCounters, QueueTotals } from "./api/queue-api.ts";
import type { IndexUsage } from "./api/statistics-api.ts";
import type { Histogram } from "./counters/histogram.ts";
import type { Replica } from "./replica.ts";
import { statusOf } from "./status.ts";

/** Number of envelopes sealed and opened since startup. */
interface EnvelopeCounts {
  readonly seals: number;
  readonly opens: number;
}

export interface NodeMetrics {
  readonly status: NodeStatus;
  readonly uptimeMs: number;
  readonly store: StoreStats;
  /** One error message for each segment that is corrupted or unreadable. */
  readonly corruption: readonly string[];
  readonly index: IndexUsage;
  readonly envelopes: { readonly log: EnvelopeCounts; readonly store: EnvelopeCounts };
  /** Number of records that failed to decrypt, by error code. */
  readonly failures: ReadonlyMap<string, number>;
  /** Number of alarms, by event and by error code. */
  readonly alarms: ReadonlyMap<AlarmEvent, number>;
  readonly alarmCodes: ReadonlyMap<string, number>;
  /** See `AlarmCounts.agesMs` and `AlarmFile.unacknowledged`. */
  readonly alarmAgesMs: ReadonlyMap<AlarmEvent, number>;
  readonly unacknowledgedAlarms: ReadonlyMap<AlarmEvent, number>;
  /** See `Volumes.stalled`. */
  readonly stalledVolumes: readonly string[];
  /** Time from the append of a batch until its commands were answered, counted per command. */
  readonly writes: Histogram;
  readonly batches: number;
  /** Lets the key catalog catch up in steps, so that `databases` is quick. */
  prepareCounts(): Promise<void>;
  /** Number of keys, by database. */
  readonly databases: readonly { readonly db: number; readonly keys: number }[];
  readonly disk: { readonly freeBytes: number; readonly reserveBytes: number };
  /** Null if the node is not a member of a cluster. */
  readonly cluster: ClusterMetrics | null;
  readonly hits: number;
  readonly misses: number;
  readonly expired: number;
  readonly evicted: number;
  readonly queues: QueueTotals;
  readonly search: SearchMetrics;
  readonly jobFailures: readonly JobFailure[];
}

export interface ClusterMetrics {
  readonly leads: boolean;
  /** False if the node has gone 5 s without being the leader or reaching it. */
  readonly hasLeader: boolean;
  readonly isRenewed: boolean;
  /** True while etcd refuses all writes. */
  readonly isFull: boolean;
  /** Number of running nodes, including this one. */
  readonly nodes: number;
  /** Entries in the log that this node has not applied yet. */
  readonly behind: number;
  /** Fraction of etcd's storage quota that is in use. */
  readonly usedShare: number;
}

function clusterMetrics({ cluster, machine, clusterRole }: Replica): ClusterMetrics | null {
  if (cluster === null) return null;
  const { reach } = clusterRole;
  const { members, last, space } = cluster;
  return {
    leads: reach.isConfirmedLeader,
    hasLeader: reach.loss === null,
    isRenewed: cluster.isRenewed,
    isFull: space.isFull,
    nodes: members.filter(({ alive }) => alive).length,
    behind: Math.max(last - machine.appliedIndex, 0),
    usedShare: space.usedShare,
  };
}

function corruptionOf({ store, scrubber }: Replica): string[] {
  return [...store.segments].flatMap(
    ([number, { corruption }]) => scrubber.findingIn(number)?.message ?? corruption ?? [],
  );
}

/** Counters that the servers keep outside the engine. */
export interface CommandMetrics {
  readonly connections: number;
  /** How often CONFIG RESETSTAT has run. */
  readonly resets: number;
  readonly connectionsTotal: number;
  readonly rejectedTotal: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
  /**
   * Time from the arrival of a read until its reply is ready. A busy node measures only a sample of
   * reads.
   */
  readonly reads: Histogram;
  readonly sqs?: QueueCounters & { readonly connections: number };
  readonly commands: readonly {
    readonly name: string;
    readonly calls: number;
    readonly failed: number;
    readonly rejected: number;
  }[];
}

/** @param group - The group whose log holds the keyring. */
export function metricsOf(group: Replica): NodeMetrics {
  const { node, store, session, machine, engine, proposer, databases, space } = group;
  const { figures } = store;
  return {
    status: statusOf(group),
    uptimeMs: node.clock.monotonicMs() - node.startedMs,
    store: store.stats(),
    corruption: corruptionOf(group),
    index: group.indexBudget.usage,
    envelopes: {
      log: { seals: session.seals, opens: session.opens },
      store: { seals: figures.sealed, opens: figures.opened },
    },
    failures: figures.failures,
    alarms: node.alarmCounts.events,
    alarmCodes: node.alarmCounts.codes,
    alarmAgesMs: node.alarmCounts.agesMs,
    unacknowledgedAlarms: node.alarmCounts.file.unacknowledged,
    writes: proposer.durations,
    batches: proposer.batches,
    // Counting may require disk reads, and most callers do not need the count.
    get databases() {
      return engine.statistics.databases();
    },
    prepareCounts: () => engine.reads.listings.prepareCounts(),
    disk: space.usage,
    stalledVolumes: node.volumes.stalled,
    jobFailures: group.jobs.failures,
    cluster: clusterMetrics(group),
    hits: databases.hits,
    misses: databases.misses,
    expired: machine.expiredKeys,
    evicted: machine.evictedKeys,
    queues: group.maintenance.queues.totals,
    search: group.search.metrics(),
  };
}
