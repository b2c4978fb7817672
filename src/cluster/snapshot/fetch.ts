/**
 * Fetches a snapshot from another node when this node's next entry is no longer in the log.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { ClusterLog, Member } from "../../storage/log/cluster-log.ts";
import { discardIncoming, type Receiver, receiveSnapshot } from "./receive.ts";

const pauseMs = 200;
/** The delay after all senders have failed. */
const failedPauseMs = 1000;
/** The number of attempts that may fail to complete a file before another node is tried. */
const attemptsMax = 5;

/** Orders the senders by preference. The leader comes last, because it is the busiest. */
function ranked(log: ClusterLog, senders: readonly Member[]): Member[] {
  const leader = log.leader?.incarnation;
  const rank = ({ incarnation }: Member): number => (incarnation === leader ? 1 : 0);
  return senders.toSorted((one, other) => rank(one) - rank(other) || other.synced - one.synced);
}

/**
 * Replaces the store, which must be closed. Tries each node in turn until one has sent its whole
 * state.
 * @param receiverFor - Describes this node for a transfer from one sender.
 * @returns its last entry; null if none did, in which case the store is unchanged or empty.
 * @throws NODE_STOPPING, and errors of this node's disk.
 */
export async function fetchSnapshot(
  system: NodeSystem,
  log: ClusterLog,
  senders: readonly Member[],
  receiverFor: (sender: Member) => Receiver,
): Promise<number | null> {
  const { scheduler, stopping, alarm } = system;
  for (const member of ranked(log, senders)) {
    const receiver = receiverFor(member);
    try {
      const index = await fetchFrom(system, log, member, receiver);
      alarm("snapshot-received", `entry ${index} from node ${member.nodeId}`);
      return index;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      discardIncoming(receiver.disk, receiver.dataDir);
      requireRunning(stopping);
      alarm("snapshot-waits", error, `${member.nodeId}: ${error.message}`);
    }
  }
  await scheduler.delay(failedPauseMs);
  return null;
}

/** After a lost connection, the complete files are kept and only the rest are requested. */
async function fetchFrom(
  { peers: { network }, scheduler, stopping }: NodeSystem,
  log: ClusterLog,
  member: Member,
  receiver: Receiver,
): Promise<number> {
  assert(network !== null);
  const held = new Map<string, string>();
  const policy: RetryPolicy = {
    backoff: (count) => pauseMs * count,
    attemptsMax: attemptsMax + 1,
    retryIf: (error) =>
      held.size > 0 && !stopping() && isStrongroomError(error, "PEER_UNREACHABLE"),
  };
  return retry({ scheduler }, policy, (progressed) => {
    const before = new Map(held);
    const need = { from: log.first, position: receiver.position };
    const stream = network.snapshot(member, need, before);
    return receiveSnapshot(receiver, whileRunning(stream, stopping), held).finally(() => {
      if (held.size > before.size) progressed();
    });
  });
}

function requireRunning(stopping: () => boolean): void {
  if (stopping()) throw new StrongroomError("NODE_STOPPING");
}

/** Aborts the transfer when the node is asked to stop. */
async function* whileRunning(
  stream: AsyncIterable<Buffer>,
  stopping: () => boolean,
): AsyncGenerator<Buffer> {
  for await (const chunk of stream) {
    requireRunning(stopping);
    yield chunk;
  }
}
