/**
 * Asks the other nodes of the group for their rank, which says how fit they are to lead. Ranks are
 * requested directly from each node instead of through etcd, because etcd is not trusted, and
 * because a node that sends heartbeats to etcd may still be unreachable for the other nodes.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import { type Fitness, fitnessWith, type Rank, rank } from "../../replica/api/rank.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import { statusCall } from "../../replica/status.ts";
import { type Member, priorityOf } from "../../storage/log/cluster-log.ts";
import { inTime } from "../doctor/examination.ts";
import { bestOf, type Candidate, isAble } from "./policy.ts";

const statusMsMax = 2000;
/** A node that lags by more log entries than this would take too long to take over as leader. */
const behindEntriesMax = 50;

/** The facts against which the possible successors of a leader are compared. */
interface Comparison {
  /** The index of the log's last entry at the time when the nodes were asked for their status. */
  readonly lastIndex: number;
  /** The node processes that can reach the backup while the leader cannot. */
  readonly backupHolders: readonly string[];
}

export interface Reply extends Candidate {
  readonly member: Member;
  readonly status: NodeStatus;
}

/** A node that does not state its fitness is never chosen to lead. */
export function fitnessOf({ cluster }: NodeStatus): Fitness {
  return cluster?.fitness ?? fitnessWith(["detached"]);
}

/**
 * How fit a node is to lead. The rank that the node reports is made worse if the node lags behind
 * the log. If the leader's uploads fail and some nodes can reach the backup, a node that cannot
 * reach it is also ranked worse.
 */
function rankOf(
  member: Member,
  status: NodeStatus,
  { lastIndex, backupHolders }: Comparison,
): Rank {
  const ranks = [fitnessOf(status).remembered.rank];
  const lacksBackup = backupHolders.length > 0 && !backupHolders.includes(member.incarnation);
  if (lacksBackup) ranks.push(rank.unsaved);
  if (status.appliedIndex < lastIndex - behindEntriesMax) ranks.push(rank.limited);
  return Math.max(...ranks) as Rank;
}

/**
 * Asks nodes for their status, and adds to each reply that node's rank as a possible leader.
 * @param comparison - What the nodes are compared with. Without it, a node's lag is measured
 *   against the node that has applied the most log entries.
 * @returns the replies that arrive within two seconds, in the order of `members`.
 */
export async function askCandidates(
  { peers, scheduler }: { readonly peers: Peers; readonly scheduler: Scheduler },
  members: readonly Member[],
  comparison?: Comparison,
): Promise<Reply[]> {
  const ask = async (member: Member) => {
    const status = await inTime(() => peers.atNode(member, statusCall), scheduler, statusMsMax);
    return status instanceof Error ? [] : [{ member, status }];
  };
  const replies = (await Promise.all(members.map(ask))).flat();
  const lastIndex = Math.max(...replies.map(({ status }) => status.appliedIndex));
  return replies.map(({ member, status }) => ({
    member,
    status,
    incarnation: member.incarnation,
    rank: rankOf(member, status, comparison ?? { lastIndex, backupHolders: [] }),
    // Take priority 0 from the node's own reply, because etcd shows a changed priority only after
    // the node's next heartbeat.
    priority: status.cluster?.neverLeads ? 0 : priorityOf(member),
  }));
}

/**
 * Chooses the next leader when an operator requests a failover or the leader shuts down. Such a
 * handover happens only once, so it cannot make leadership rotate among faulty nodes. A node whose
 * problem has recently ended is therefore preferred to one that would fail commands now.
 */
export function bestOnRequest(replies: readonly Reply[]): Reply | undefined {
  const able = replies.filter(({ status }) => isAble(fitnessOf(status).present.rank));
  return bestOf(able) ?? bestOf(replies);
}
