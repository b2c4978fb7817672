/**
 * The ids that clients see. Hazard: behind a load balancer, an id from one node arrives at another,
 * where it must not select a different client. Each process of a cluster therefore counts from its
 * own random base, which needs no coordination and also differs after a restart.
 * @module
 */

import type { ClientConnection } from "./client-connection.ts";
import type { ClientOrigin } from "./cluster-api.ts";
import type { ServerContext } from "./context.ts";

/** Keeps ids below 10^14, the range in which Lua 5.1 prints an integer exactly. */
const baseMax = 2 ** 46;

export function idBaseOf({ cluster, host }: Pick<ServerContext, "cluster" | "host">): number {
  if (cluster === null) return 0;
  return host.sha256(Buffer.from(cluster.view.self.incarnation)).readUIntBE(0, 6) % baseMax;
}

/** The connection to which this node has given the id. */
export function clientWithId(
  { clients, idBase }: Pick<ServerContext, "clients" | "idBase">,
  id: number,
): ClientConnection | undefined {
  const client = clients.get(id - idBase);
  return client?.clientId === id ? client : undefined;
}

/** A former leader that relays a copy's commands onward keeps the copy's origin. */
export function originOf({ cluster }: ServerContext, client: ClientConnection): ClientOrigin {
  return client.transport.origin ?? { nodeId: cluster!.view.self.nodeId, id: client.clientId };
}

/** The clients that are connected to this node itself. */
export function ownClients({ clients }: Pick<ServerContext, "clients">): ClientConnection[] {
  return [...clients.values()].filter(({ relayed }) => !relayed);
}

/** This node's copies of relayed clients, except for those that belong to the given nodes. */
export function copiesExcept(
  { copies }: ServerContext,
  nodeIds: readonly string[],
): ClientConnection[] {
  return [...copies].filter(({ transport }) => !nodeIds.includes(transport.origin?.nodeId ?? ""));
}
