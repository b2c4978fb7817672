/**
 * Renders `/metrics` for Prometheus: the node's own metrics and the library's process metrics. A
 * scrape may start a KEK health check in the background, so that neither a scrape nor a client
 * waits for a KMS.
 * @module
 */

import { collectDefaultMetrics, type Metric, Registry } from "@prometheus-io/client";
import type { AuditMetrics } from "../../../audit/log.ts";
import type { KeyOperations } from "../../../replica/api/key-api.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import type { CommandMetrics, NodeMetrics } from "../../../replica/metrics.ts";
import { machinesOf } from "../cluster.ts";
import type { RiskSource } from "../doctor/risks.ts";
import type { Page } from "../pages.ts";
import { backupFamilies } from "./backup.ts";
import { clusterFamilies } from "./cluster.ts";
import { encryptionFamilies } from "./encryption.ts";
import { erasureFamilies } from "./erasure.ts";
import type { Family, Snapshot } from "./family.ts";
import { nodeFamilies } from "./node.ts";
import { queueFamilies } from "./queues.ts";
import { redisReplicaFamilies } from "./redis-replicas.ts";
import { searchFamilies } from "./search.ts";

/** A scrape starts a new health check if the last one is older than this. */
const kekAgeMsMax = 300_000;
const machinesAgeMsMax = 2000;

/**
 * The library's metrics whose names `promtool check metrics` rejects. The totals are also reported
 * by type, without the suffix.
 */
const misnamed = [
  "nodejs_active_handles_total",
  "nodejs_active_requests_total",
  "nodejs_active_resources_total",
  "nodejs_eventloop_utilization_histogram",
  "nodejs_eventloop_utilization_summary",
] as const;

/** Sampling interval of the event loop lag. The default, 10 ms, keeps an idle node busy. */
const lagIntervalMs = 100;
/** The library samples the event loop utilization even if nobody reads it. */
const utilizationIntervalMs = 86_400_000;
const lagStatistics = ["min", "max", "mean", "p50", "p90", "p99"] as const;

/** The library counts its whole sampling interval as lag, so the interval is deducted. */
function addProcessMetrics(all: Registry): void {
  collectDefaultMetrics({
    register: all,
    eventLoopMonitoringPrecision: lagIntervalMs,
    eventLoopUtilizationTimeout: utilizationIntervalMs,
  });
  for (const name of misnamed) all.removeSingleMetric(name);
  for (const statistic of lagStatistics) {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    const gauge = all.getSingleMetric(name) as Metric;
    const get = async () => {
      const { values, ...rest } = await gauge.get();
      const lagOf = (seconds: number): number => Math.max(0, seconds - lagIntervalMs / 1000);
      return { ...rest, values: values.map((one) => ({ ...one, value: lagOf(one.value) })) };
    };
    all.removeSingleMetric(name);
    all.registerMetric({ name, get } as unknown as Metric);
  }
}

interface MetricsSource {
  readonly keys: Pick<KeyOperations, "keyring" | "capability" | "probeKeks">;
  readonly cluster: Pick<ClusterMembership, "groups" | "machines" | "examine"> | null;
  metrics(): NodeMetrics;
}

export const families: readonly Family[] = [
  ...nodeFamilies,
  ...clusterFamilies,
  ...encryptionFamilies,
  ...erasureFamilies,
  ...backupFamilies,
  ...redisReplicaFamilies,
  ...queueFamilies,
  ...searchFamilies,
];

class Probes {
  readonly failures = new Map<string, number>();
  private lastMs = Number.NEGATIVE_INFINITY;
  private readonly keys: MetricsSource["keys"];

  constructor(keys: MetricsSource["keys"]) {
    this.keys = keys;
  }

  /** Starts a health check if the last one is too old. */
  refresh(): void {
    const now = performance.now();
    if (now - this.lastMs < kekAgeMsMax) return;
    this.lastMs = now;
    this.keys.probeKeks().then(
      (result) => {
        for (const { id, healthy } of result)
          this.failures.set(id, (this.failures.get(id) ?? 0) + (healthy ? 0 : 1));
      },
      // The node has no KEKs or is stopping, so keep the last known health.
      () => {},
    );
  }
}

/** Scrapes share a result, because anyone may be allowed to scrape the health port. */
function machineProbe(source: MetricsSource): () => Promise<Snapshot["machines"]> {
  let last: { atMs: number; report: Promise<Snapshot["machines"]> } | null = null;
  return () => {
    const atMs = performance.now();
    if (last === null || atMs - last.atMs > machinesAgeMsMax)
      last = { atMs, report: machinesOf(source.cluster) };
    return last.report;
  };
}

/**
 * @param commands - The Redis server's metrics, or null until it is listening.
 * @param audit - The audit log's metrics, or null if there is no audit log.
 */
export function metricsPage(
  source: MetricsSource,
  commands: () => CommandMetrics | null,
  audit: AuditMetrics | null = null,
  risks: RiskSource = () => [],
): () => Promise<Page> {
  const all = new Registry();
  addProcessMetrics(all);
  const probes = new Probes(source.keys);
  const recentMachines = machineProbe(source);
  let snapshot: Snapshot | null = null;
  for (const family of families) {
    const { name, help, type } = family;
    const get = async () => {
      const values = snapshot === null ? [] : family.collect(snapshot);
      return { name, help, type, values, aggregator: "sum" };
    };
    // The registry only needs the name and `get` of a metric.
    all.registerMetric({ name, get } as unknown as Metric);
  }
  return async () => {
    probes.refresh();
    const machines = await recentMachines();
    await source.metrics().prepareCounts();
    snapshot = {
      machines,
      node: source.metrics(),
      keyring: source.keys.keyring(),
      capability: source.keys.capability(),
      commands: commands(),
      audit,
      groups: source.cluster?.groups ?? null,
      risks: risks(),
      kekFailures: probes.failures,
    };
    return { status: 200, type: all.contentType, text: await all.metrics() };
  };
}
