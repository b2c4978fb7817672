/**
 * Keeps the last hour of load samples in memory, so that a chart shows history as soon as it is
 * opened. CONFIG RESETSTAT discards them.
 * @module
 */
import type { LoadSample } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { durationBounds, Histogram } from "../../replica/counters/histogram.ts";
import type { CommandMetrics, NodeMetrics } from "../../replica/metrics.ts";
import type { Plain } from "./convert.ts";

export const sampleEveryMs = 2000;
/** An older sample of another node no longer describes the same moment. */
export const sampleAgeMsMax = 2 * sampleEveryMs;
const samplesMax = 1800;

/** The quantile of the counted durations in ms, or undefined if there are none. */
function quantileMs(counts: Float64Array, share: number): number | undefined {
  let left = share * counts.reduce((sum, count) => sum + count, 0);
  if (left <= 0) return undefined;
  for (const [at, bound] of durationBounds.entries()) {
    const lower = durationBounds[at - 1] ?? 0;
    if (counts[at] >= left) return 1000 * (lower + ((bound - lower) * left) / counts[at]);
    left -= counts[at];
  }
  return 1000 * durationBounds[durationBounds.length - 1];
}

function countersOf(node: NodeMetrics, commands: CommandMetrics | null) {
  return {
    atMs: node.uptimeMs,
    commands: commands?.commands.reduce((sum, { calls }) => sum + calls, 0) ?? 0,
    resets: commands?.resets ?? 0,
    writes: node.writes.count,
    hits: node.hits,
    misses: node.misses,
    writeCounts: node.writes.counts.slice(),
    readCounts: (commands?.reads ?? new Histogram()).counts.slice(),
  };
}

type Sample = Plain<LoadSample>;

const slower = (one?: number, other?: number): number | undefined =>
  one === undefined || other === undefined ? (one ?? other) : Math.max(one, other);

/**
 * Adds to each sample the load in another node's preceding sample. A command counts on the node
 * that has run it, so rates add up. Sizes remain those of this node.
 * @param aheadMs - How far the other node's clock is ahead.
 */
export function withLoadOf(own: readonly Sample[], others: readonly Sample[], aheadMs: number) {
  let next = 0;
  return own.map((sample): Sample => {
    const timeMs = sample.timeMs + aheadMs;
    while (next < others.length && others[next].timeMs <= timeMs) next++;
    const other = others[next - 1];
    if (other === undefined || timeMs - other.timeMs > sampleAgeMsMax) return sample;
    return {
      ...sample,
      commands: sample.commands + other.commands,
      writes: sample.writes + other.writes,
      hits: sample.hits + other.hits,
      misses: sample.misses + other.misses,
      writeMedianMs: (other.writes > sample.writes ? other : sample).writeMedianMs,
      writeSlowMs: slower(sample.writeSlowMs, other.writeSlowMs),
      readSlowMs: slower(sample.readSlowMs, other.readSlowMs),
    };
  });
}

export class History {
  /** Oldest first. */
  readonly samples: Sample[] = [];
  #last: ReturnType<typeof countersOf> | null = null;

  after(ms: number): Sample[] {
    return this.samples.filter(({ timeMs }) => timeMs > ms);
  }

  add(timeMs: number, node: NodeMetrics, commands: CommandMetrics | null): void {
    const last = this.#last;
    const now = countersOf(node, commands);
    this.#last = now;
    if (last === null || now.atMs <= last.atMs) return;
    if (now.resets > last.resets) {
      this.samples.length = 0;
      return;
    }
    // Installing a snapshot resets the counters.
    const rate = (name: "commands" | "writes" | "hits" | "misses"): number =>
      (Math.max(0, now[name] - last[name]) * 1000) / (now.atMs - last.atMs);
    const since = (name: "writeCounts" | "readCounts") =>
      now[name].map((count, at) => Math.max(0, count - last[name][at]));
    const { store, log, resident } = node.status;
    // This keeps the samples in order if the clock is set back.
    while ((this.samples.at(-1)?.timeMs ?? 0) >= timeMs) this.samples.pop();
    this.samples.push({
      timeMs,
      commands: rate("commands"),
      writes: rate("writes"),
      hits: rate("hits"),
      misses: rate("misses"),
      writeMedianMs: quantileMs(since("writeCounts"), 0.5),
      writeSlowMs: quantileMs(since("writeCounts"), 0.99),
      readSlowMs: quantileMs(since("readCounts"), 0.99),
      processBytes: process.memoryUsage.rss(),
      residentBytes: resident.bytes,
      storeBytes: store.bytes,
      logBytes: log.bytes,
    });
    if (this.samples.length > samplesMax) this.samples.shift();
  }
}
