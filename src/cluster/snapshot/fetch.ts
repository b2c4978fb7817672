/**
 * Gets a snapshot from another node of the cluster, for a node whose next entry is no longer in the
 * log.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { type ClusterLog, liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import { discardIncoming, type Receiver, receiveSnapshot } from "./receive.ts";

const pauseMs = 200;
/** Attempts without a new complete file after which another node is asked. */
const attemptsMax = 5;

/** Nodes that can send a snapshot, the best first. The leader has the most other work. */
function sources(log: ClusterLog): Member[] {
  const leader = log.leader?.incarnation;
  const rank = ({ incarnation }: Member): number => (incarnation === leader ? 1 : 0);
  return liveOthers(log).sort((one, other) => rank(one) - rank(other) || other.synced - one.synced);
}

/**
 * Replaces the store, which must be closed. Asks one node after the other until one has sent its
 * whole state.
 * @throws NODE_STOPPING, and errors of this node's disk.
 */
export async function fetchSnapshot(
  system: NodeSystem,
  log: ClusterLog,
  receiver: Receiver,
): Promise<void> {
  const { scheduler, stopping, alarm } = system;
  let problem = "no other node runs";
  let cause: Error | null = null;
  for (let attempt = 0; ; attempt++) {
    for (const member of sources(log)) {
      try {
        const index = await fetchFrom(system, log, member, receiver);
        alarm("snapshot-received", `entry ${index} from node ${member.nodeId}`);
        return;
      } catch (error) {
        if (!isStrongroomError(error)) throw error;
        problem = `${member.nodeId}: ${error.message}`;
        cause = error;
        discardIncoming(receiver.disk, receiver.dataDir);
      }
    }
    needRunning(stopping);
    if (attempt === 0) alarm("snapshot-waits", cause ?? problem, problem);
    await scheduler.delay(pauseMs);
  }
}

/** After a lost connection, it keeps the complete files and asks for the rest. */
async function fetchFrom(
  { cluster, scheduler, stopping }: NodeSystem,
  log: ClusterLog,
  member: Member,
  receiver: Receiver,
): Promise<number> {
  assert(cluster !== null);
  const held = new Map<string, string>();
  for (let left = 0; ; left--) {
    const before = new Map(held);
    try {
      const stream = cluster.peers.to(member).snapshot(log.first, before);
      return await receiveSnapshot(receiver, whileRunning(stream, stopping), held);
    } catch (error) {
      if (held.size > before.size) left = attemptsMax;
      if (left === 0 || stopping() || !isStrongroomError(error, "PEER_UNREACHABLE")) throw error;
    }
    await scheduler.delay(pauseMs * (attemptsMax + 1 - left));
  }
}

function needRunning(stopping: () => boolean): void {
  if (stopping()) throw new StrongroomError("NODE_STOPPING");
}

/** Ends the transfer when the node is asked to stop. */
async function* whileRunning(
  stream: AsyncIterable<Buffer>,
  stopping: () => boolean,
): AsyncGenerator<Buffer> {
  for await (const chunk of stream) {
    needRunning(stopping);
    yield chunk;
  }
}
