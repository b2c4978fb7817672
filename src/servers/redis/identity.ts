/**
 * The mode and the role that INFO and HELLO report, from which clients decide how to use a node.
 * See docs/design/clients.md#standalone-mode.
 * @module
 */
import type { ServerContext } from "./context.ts";

type Server = Pick<ServerContext, "cluster" | "engine">;

export function modeOf({
  cluster,
  engine: { known },
}: Server): "cluster" | "standalone" | "unknown" {
  if (cluster === null) return "standalone";
  if (known === null) return "unknown";
  return known.identity.isClusterEnabled ? "cluster" : "standalone";
}

/**
 * A follower accepts writes while it reaches the leader, so standalone clients see a master.
 * Cluster and Sentinel clients compare a node's role with the topology, and need the true one.
 */
export function reportsMaster(server: Server): boolean {
  if (server.cluster === null) return true;
  const { isConfirmedLeader, reachesLeader, self } = server.cluster.view;
  if (modeOf(server) !== "standalone" || self.sentinelPort !== undefined) return isConfirmedLeader;
  return reachesLeader;
}
