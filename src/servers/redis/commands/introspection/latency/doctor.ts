/**
 * The report of LATENCY DOCTOR: the recorded spikes, and advice for their causes in this server.
 * @module
 */
import type { Latency, Series } from "../../../latency.ts";

const disabled =
  "This node records no spikes. To start, give latency-monitor-threshold a value above 0.\n";
const healthy = "No event has reached latency-monitor-threshold.\n";

const advice: Readonly<Record<string, string>> = {
  command: "- Some commands took long: SLOWLOG GET names them.\n",
  "fast-command":
    "- Commands that are quick by nature were slow: look for values that are not in memory on a " +
    "slow disk (--cache-bytes), for other work on this machine, and for swapping.\n",
  "aof-fsync-always":
    "- The disk takes long to make the log durable: use a faster one, or keep other work off it.\n",
  "expire-cycle":
    "- Many keys expire at the same time: spread their lifetimes, if that is possible.\n",
  "eviction-cycle": "- The cache is full and much is read past it: make --cache-bytes larger.\n",
};

function described(event: string, { samples, maxMs }: Series, nowMs: number): string {
  const values = samples.map(({ ms }) => ms);
  const average = Math.floor(values.reduce((sum, ms) => sum + ms, 0) / values.length);
  const spread = values.reduce((sum, ms) => sum + Math.abs(ms - average), 0);
  const deviation = Math.floor(spread / values.length);
  const since = Math.floor(nowMs / 1000) - (samples[0]?.unixSeconds ?? 0);
  const period = (Math.max(since / values.length, 0) || 1).toFixed(2);
  return (
    `${event}: ${values.length} spikes, one every ${period} s, of ${average} ms on average ` +
    `(deviation ${deviation} ms). The highest so far took ${maxMs} ms.`
  );
}

export function diagnosis(latency: Latency, nowMs: number): string {
  if (latency.series.size === 0) return latency.thresholdMs === 0 ? disabled : healthy;
  const events = [...latency.series];
  const spikes = events.map(([name, series], at) => `${at + 1}. ${described(name, series, nowMs)}`);
  const hints = events.map(([name]) => advice[name] ?? "").join("");
  return `Spikes:\n\n${spikes.join("\n")}\n\nAdvice:\n\n${hints}`;
}
