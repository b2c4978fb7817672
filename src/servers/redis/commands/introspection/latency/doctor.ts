/**
 * The report of LATENCY DOCTOR: the recorded spikes, and advice for their causes in this server.
 * @module
 */
import type { Latency, Series } from "../../../latency.ts";

const disabled =
  "This node is not recording spikes. To enable it, set latency-monitor-threshold above 0.\n";
const healthy = "No event has reached latency-monitor-threshold.\n";

const advice: Readonly<Record<string, string>> = {
  command: "- Some commands were slow: SLOWLOG GET lists them.\n",
  "fast-command":
    "- Commands that are normally fast were slow: check for uncached values on a slow disk " +
    "(--cache-bytes), for other work on this machine, and for swapping.\n",
  "aof-fsync-always":
    "- The disk is slow to sync the log: use a faster disk, or keep other work off it.\n",
  "expire-cycle": "- Many keys expire at the same time: spread out their TTLs if possible.\n",
  "eviction-cycle": "- The cache is full and many reads miss it: increase --cache-bytes.\n",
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

export function diagnosis(latency: Pick<Latency, "series" | "thresholdMs">, nowMs: number): string {
  if (latency.series.size === 0) return latency.thresholdMs === 0 ? disabled : healthy;
  const events = [...latency.series];
  const spikes = events.map(([name, series], at) => `${at + 1}. ${described(name, series, nowMs)}`);
  const hints = events.map(([name]) => advice[name] ?? "").join("");
  return `Spikes:\n\n${spikes.join("\n")}\n\nAdvice:\n\n${hints}`;
}
