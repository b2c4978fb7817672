/**
 * Transfers a group's leadership to another node at an operator's request. The transfer is not
 * complete when the old leader resigns, because a slow successor may lose the election, and the
 * winner reports itself as a follower until it has registered as the log's writer. The command
 * therefore replies only after that registration, or the operator's client would see no new leader
 * and repeat its request.
 *
 * If two transfers overlap, the successor of the first may lead only for a moment. The first
 * transfer still counts as successful, because if both kept retrying, they would keep deposing each
 * other's successors.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import type { RetryPorts } from "../../base/retry.ts";
import { waitUntil } from "../../base/wait-until.ts";
import type { ClusterMembership, ClusterView } from "../../replica/api/peer-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import { askCandidates, bestOnRequest, fitnessOf } from "./candidates.ts";
import { isAble, mayBeNamed } from "./policy.ts";

/** How often to check whether the chosen successor has become the leader, and for how long. */
const electionWait = { pollMs: 50, deadlineMs: 15_000 } as const;
/**
 * How many times one transfer of leadership may make a leader resign. Each resignation interrupts
 * the clients.
 */
const resignationsMax = 3;

/** Asks the leader to hand over leadership to the node process whose id is in the request. */
export const resignCall = definePeerCall(
  "resign",
  { idempotent: false },
  (view: ClusterView, successor: string) => view.resign(String(successor)),
);

/**
 * Chooses the best node to replace the leader. Among equally good nodes, the node that runs this
 * function is preferred.
 * @throws CLUSTER_NO_SUCCESSOR.
 */
export async function chooseSuccessor(
  { scheduler }: { readonly scheduler: Scheduler },
  view: Pick<ClusterMembership, "self" | "members" | "leader" | "peers">,
): Promise<Member> {
  const { self, leader, peers } = view;
  const followers = [self, ...liveOthers(view)].filter(({ nodeId }) => nodeId !== leader?.nodeId);
  const best = bestOnRequest(await askCandidates({ peers, scheduler }, followers));
  if (best === undefined) throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
  return best.member;
}

/**
 * Resolves once `successor`, which may be this node, has accepted writes as the leader.
 * @throws CLUSTER_NO_SUCCESSOR, CLUSTER_HANDOVER_FAILED; PEER_UNREACHABLE if the successor is down.
 */
export async function transferLeadership(
  ports: RetryPorts,
  view: Pick<ClusterMembership, "leader" | "peers" | "statusOf">,
  successor: Member,
): Promise<void> {
  const { nodeId, incarnation } = successor;
  let resignations = 0;
  let timesLedBefore: number | undefined;
  const policy = { ...electionWait, progress: () => resignations };
  const leads = await waitUntil(ports, policy, async () => {
    const status = await view.statusOf(successor);
    const { state, cluster } = status;
    if (state !== "serving")
      throw new StrongroomError("CLUSTER_NO_SUCCESSOR", `node ${nodeId} is ${state}`);
    if (cluster?.neverLeads && cluster.role !== "leader")
      throw new StrongroomError("CLUSTER_NO_SUCCESSOR", `node ${nodeId} has replica-priority 0`);
    const timesLed = cluster?.timesLed ?? 0;
    timesLedBefore ??= timesLed;
    if (cluster?.role === "leader") return true;
    const { leader } = view;
    if (leader === null || leader.nodeId === nodeId) return false;
    if (timesLed > timesLedBefore) return true;
    try {
      // Refuse a successor that would fail clients' commands, unless the current leader is no
      // better.
      const { rank, text } = fitnessOf(status).present;
      const isAllowed =
        isAble(rank) || mayBeNamed(rank, fitnessOf(await view.statusOf(leader)).present.rank);
      if (!isAllowed) {
        const detail = `node ${nodeId}: ${status.writesRefused ?? text}`;
        throw new StrongroomError("CLUSTER_NO_SUCCESSOR", detail);
      }
      if (resignations < resignationsMax) {
        // This deposes the current leader, even one that has just beaten the successor in an
        // election.
        await view.peers.atLeader(resignCall, incarnation, { waitMs: 0 });
        resignations++;
      } else if ((await view.statusOf(leader)).cluster?.role === "leader")
        throw new StrongroomError("CLUSTER_HANDOVER_FAILED", `node ${leader.nodeId} was elected`);
    } catch (error) {
      // Keep waiting if the leader is unavailable. If it has failed, an election will replace it.
      if (!isStrongroomError(error, "CLUSTER_NO_LEADER", "PEER_UNREACHABLE", "PEER_BEHIND"))
        throw error;
    }
    return false;
  });
  if (!leads) throw new StrongroomError("CLUSTER_HANDOVER_FAILED", "timed out");
}
