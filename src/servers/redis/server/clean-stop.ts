/**
 * Closes the connections of a node that is stopping, each after the replies to the commands that
 * the node has read. Hazard: a write without a reply leaves its client in doubt, and an element
 * that was popped for a closed connection is lost.
 * @module
 */
import type { RetryPorts } from "../../../base/retry.ts";
import { waitUntil } from "../../../base/wait-until.ts";
import type { RedisServer } from "./server.ts";

/** The deadline applies to clients that do not read, or never stop sending. */
const closeWait = { pollMs: 10, deadlineMs: 2000 } as const;
/**
 * For this long, the deadline starts again while a client waits for the log, and whenever a client
 * of another node makes progress.
 */
const extensionMs = 3000;

/**
 * Resolves when all connections have closed, or after 2 s. Writes that wait for a slow log get up
 * to 5 s. So do the pipelines of other nodes' clients, which cannot see that this node is stopping.
 * A leader must hand over first.
 */
export async function finishClients(server: RedisServer, ports: RetryPorts): Promise<void> {
  server.isStopping = true;
  const { clock } = server.host;
  const endMs = clock.monotonicMs() + extensionMs;
  let mark = 0;
  const progress = (): number => {
    if (clock.monotonicMs() > endMs) return mark;
    if (server.clients.values().some(({ idle }) => !idle)) return ++mark;
    mark = 0;
    for (const { totals, transport } of server.copies)
      mark += totals.inputBytes + totals.outputBytes - transport.unsentBytes;
    return mark;
  };
  await waitUntil(ports, { ...closeWait, progress }, () => {
    server.refreshClock();
    const clients = [...server.clients.values()];
    // Subscribers and replicas stay for the effects of the other clients' last commands.
    const others = clients.filter(({ listens }) => !listens);
    for (const client of others.length > 0 ? others : clients) client.finish();
    return server.clients.size === 0;
  });
}
