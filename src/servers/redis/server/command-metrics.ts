/**
 * Collects the server's metrics: connections, bytes, and calls per command. Command names come from
 * the command table, never from client input.
 * @module
 */
import type { CommandMetrics } from "../../../replica/metrics.ts";
import type { RedisServer } from "./server.ts";

export function commandMetrics(server: RedisServer): CommandMetrics {
  const { stats, clients, copies, table } = server;
  const commands = table.all.map(({ name, stats: { calls, failed, rejected } }) => ({
    name,
    calls,
    failed,
    rejected,
  }));
  return {
    connections: clients.size - copies.size,
    resets: server.statResets,
    connectionsTotal: stats.connections,
    rejectedTotal: stats.rejected,
    inputBytes: stats.inputBytes,
    outputBytes: stats.outputBytes,
    reads: server.readLatency.durations,
    commands,
  };
}
