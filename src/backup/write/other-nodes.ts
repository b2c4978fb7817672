/**
 * Asks the other nodes of the group what they find at their own backup destinations. Each node has
 * its own setting and its own mounts, so what one of them sees is no evidence about the group.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { PeerCall } from "../../replica/peers/peer-call.ts";
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import type { BackupReplica } from "../backup-replica.ts";

/** How long a node waits for its destination, and for nodes that are starting. */
export const viewMsMax = 5000;
const pollMs = 200;

/** The node that has the failure reports it through its own jobs. */
export function orNull(error: unknown): null {
  if (!isStrongroomError(error)) throw error;
  return null;
}

/** @throws PEER_BEHIND unless the replicated rows of the backup are current. */
export function requireFollowing({ machine, hasCaughtUp, state }: BackupReplica): void {
  if (machine.midEntry || !hasCaughtUp || state.isStopping)
    throw new StrongroomError("PEER_BEHIND", "it is not following the log");
}

/**
 * @param awaitsStarts - Nodes that start together need a moment until they can answer each other.
 * @returns one item for each running node, whose answer is null if the call has failed.
 * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED, NODE_STOPPING.
 */
export async function askOthers<Answer>(
  { node, cluster: log }: BackupReplica,
  call: PeerCall<never, undefined, Answer>,
  awaitsStarts: boolean,
): Promise<{ member: Member; answer: Answer | null }[]> {
  const { clock, peers, scheduler } = node;
  const endMs = clock.monotonicMs() + viewMsMax;
  const mayWait = awaitsStarts && ((await node.cluster?.root.nodes())?.length ?? 0) > 1;
  // A serving leader acknowledges writes for as long as it waits.
  const options = awaitsStarts ? {} : { timeoutMs: viewMsMax / 2 };
  const ask = async (member: Member) => {
    return { member, answer: await peers.atNode(member, call, undefined, options).catch(orNull) };
  };
  for (;;) {
    const answers = await Promise.all((log === null ? [] : liveOthers(log)).map(ask));
    const isComplete = answers.length > 0 && answers.every(({ answer }) => answer !== null);
    if (isComplete || !mayWait || clock.monotonicMs() >= endMs) return answers;
    if (node.stopping()) throw new StrongroomError("NODE_STOPPING");
    await scheduler.delay(pollMs);
  }
}
