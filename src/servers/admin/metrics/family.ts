/**
 * Metric families. They hold no state: values are read when Prometheus scrapes them. (Prometheus
 * exposition format 0.0.4.)
 * @module
 */

import type { AuditMetrics } from "../../../audit/log.ts";
import type { Capability, KeyringInfo } from "../../../replica/api/key-api.ts";
import type { MachineReport } from "../../../replica/api/machine-api.ts";
import { durationBounds, type Histogram } from "../../../replica/counters/histogram.ts";
import type { CommandMetrics, NodeMetrics } from "../../../replica/metrics.ts";
import type { ClusterGroups } from "../../../storage/log/cluster-groups.ts";
import type { Risk } from "../doctor/risks.ts";

/** All values of one scrape. */
export interface Snapshot {
  readonly node: NodeMetrics;
  readonly keyring: KeyringInfo;
  readonly capability: Capability;
  /** Null until the Redis server is listening. */
  readonly commands: CommandMetrics | null;
  /** Null without an audit log. */
  readonly audit: AuditMetrics | null;
  /** Null on a single node. */
  readonly groups: Pick<ClusterGroups, "own" | "directory"> | null;
  /** Undefined unless the cluster runs its own etcd. */
  readonly machines: MachineReport | undefined;
  readonly risks: readonly Risk[];
  /** Failed health checks, by KEK. */
  readonly kekFailures: ReadonlyMap<string, number>;
}

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
  /** Set for histograms, whose series have names such as `<name>_bucket`. */
  readonly metricName?: string;
}

export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: "gauge" | "counter" | "histogram";
  collect(snapshot: Snapshot): Sample[];
}

type Collect = (snapshot: Snapshot) => number | Sample[];

function family(type: Family["type"], name: string, help: string, collect: Collect): Family {
  return {
    name,
    help,
    type,
    collect: (snapshot) => {
      const collected = collect(snapshot);
      return typeof collected === "number" ? [{ labels: {}, value: collected }] : collected;
    },
  };
}

export const gauge = (name: string, help: string, collect: Collect): Family =>
  family("gauge", name, help, collect);

/** A counter, which only increases and is reset to 0 when the node restarts. */
export const counter = (name: string, help: string, collect: Collect): Family =>
  family("counter", name, help, collect);

export function sample(labels: Readonly<Record<string, string>>, value: number): Sample {
  return { labels, value };
}

function histogramSamples(name: string, labels: Sample["labels"], durations: Histogram): Sample[] {
  const samples: Sample[] = [];
  let below = 0;
  const metricName = `${name}_bucket`;
  for (const [at, bound] of durationBounds.entries()) {
    below += durations.counts[at] ?? 0;
    samples.push({ labels: { ...labels, le: String(bound) }, value: below, metricName });
  }
  samples.push({ labels: { ...labels, le: "+Inf" }, value: durations.count, metricName });
  samples.push({ labels, value: durations.sumMs / 1000, metricName: `${name}_sum` });
  samples.push({ labels, value: durations.count, metricName: `${name}_count` });
  return samples;
}

export function histogram(
  name: string,
  help: string,
  collect: (snapshot: Snapshot) => [Sample["labels"], Histogram][],
): Family {
  return family("histogram", name, help, (snapshot) =>
    collect(snapshot).flatMap(([labels, durations]) => histogramSamples(name, labels, durations)),
  );
}

export function countsBy(label: string, counts: ReadonlyMap<string, number>): Sample[] {
  return [...counts].map(([name, value]) => sample({ [label]: name }, value));
}
