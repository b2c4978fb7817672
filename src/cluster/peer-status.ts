/**
 * Asks the other members for their status, before this node hands over or gives up its store.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import type { NodeStatus } from "../replica/api/api.ts";
import { obstacleToWrites } from "../replica/api/handover.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import { statusCall } from "../replica/status.ts";
import { type ClusterLog, liveOthers, type Member } from "../storage/log/cluster-log.ts";

type Asker = Pick<NodeSystem, "peers">;

interface Peer {
  readonly member: Member;
  /** Null if the member does not respond. */
  readonly status: NodeStatus | null;
}

/** @returns null if the member does not respond. */
export function statusAt({ peers }: Asker, member: Member): Promise<NodeStatus | null> {
  return peers.atNode(member, statusCall).catch((error) => {
    if (!isStrongroomError(error)) throw error;
    return null;
  });
}

/** The other live members. The leader comes last, because it is the busiest. */
export function peersOf(node: Asker, log: ClusterLog): Promise<Peer[]> {
  const isLeader = (one: Member): number => Number(one.nodeId === log.leader?.nodeId);
  const others = liveOthers(log).filter(({ nodeId }) => nodeId !== log.self.nodeId);
  others.sort((one, other) => isLeader(one) - isLeader(other));
  const ask = async (member: Member) => ({ member, status: await statusAt(node, member) });
  return Promise.all(others.map(ask));
}

/** True if the node may become the leader, and would then accept writes. */
export const acceptsWrites = (status: NodeStatus | null): boolean =>
  status?.state === "serving" &&
  obstacleToWrites(status) === undefined &&
  !status.cluster?.neverLeads;
