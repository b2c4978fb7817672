/**
 * The mode and the role that INFO and HELLO report, from which clients decide how to use a node.
 * See docs/decisions/0430-identity.md.
 * @module
 */
import type { ServerContext } from "./context.ts";

type Server = Pick<ServerContext, "cluster" | "engine">;

export function isClusterEnabled({ cluster, engine }: Server): boolean {
  return cluster !== null && engine.identity.isClusterEnabled;
}

export function modeOf(server: Server): "cluster" | "standalone" {
  return isClusterEnabled(server) ? "cluster" : "standalone";
}

/**
 * A follower accepts writes while it reaches the leader, so standalone clients see a master.
 * Cluster and Sentinel clients compare a node's role with the topology, and need the true one.
 */
export function reportsMaster(server: Server): boolean {
  if (server.cluster === null) return true;
  const { isMaster, reachesLeader, self } = server.cluster.view;
  if (isClusterEnabled(server) || self.sentinelPort !== undefined) return isMaster;
  return reachesLeader;
}
