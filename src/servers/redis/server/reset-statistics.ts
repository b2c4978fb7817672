/**
 * CONFIG RESETSTAT: sets the counters of INFO to 0.
 * @module
 */
import type { ServerContext, ServerStats } from "../context.ts";

export function resetStatistics(server: ServerContext): void {
  server.engine.resetCounters();
  server.errorCounts.clear();
  for (const name of Object.keys(server.stats) as (keyof ServerStats)[]) server.stats[name] = 0;
  server.latency.resetHistograms();
  for (const { stats } of server.table.all)
    stats.calls = stats.runs = stats.usec = stats.rejected = stats.failed = 0;
}
