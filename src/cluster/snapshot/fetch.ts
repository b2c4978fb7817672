/**
 * Fetches a snapshot from another node when this node's next entry is no longer in the log.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { ClusterLog, Member } from "../../storage/log/cluster-log.ts";
import { ReceivedFiles } from "./files.ts";
import { discardIncoming, type Receiver, receiveSnapshot } from "./receive.ts";

const pauseMs = 200;
/** The delay after all senders have failed. */
const failedPauseMs = 1000;
/** The number of attempts that may fail to complete a file before another node is tried. */
const attemptsMax = 5;
/** After this many outdated snapshots, the node examines the log and the senders again. */
const roundsMax = 10;

/**
 * Orders the senders by preference. The one that has already sent files comes first. The leader
 * comes last, because it is the busiest.
 */
function ranked(log: ClusterLog, senders: readonly Member[], earlier: string): Member[] {
  const leader = log.leader?.incarnation;
  const rank = ({ nodeId, incarnation }: Member): number =>
    nodeId === earlier ? -1 : Number(incarnation === leader);
  return senders.toSorted((one, other) => rank(one) - rank(other) || other.synced - one.synced);
}

/**
 * Replaces the store, which must be closed. Tries each node in turn until one has sent its whole
 * state.
 * @param receiverFor - Describes this node for a transfer from one sender.
 * @returns its last entry; null if none did, in which case the store is whole or empty.
 * @throws NODE_STOPPING, and errors of this node's disk.
 */
export async function fetchSnapshot(
  system: NodeSystem,
  log: ClusterLog,
  senders: readonly Member[],
  receiverFor: (sender: Member) => Receiver,
): Promise<number | null> {
  const { scheduler, stopping, alarm } = system;
  const received = new ReceivedFiles(system, system.options.dataDir);
  for (const member of ranked(log, senders, received.sender)) {
    const receiver = receiverFor(member);
    try {
      for (let round = 1; ; round++) {
        const index = await fetchFrom(system, log, member, receiver);
        const isOutdated = log.first > index + 1;
        const note = isOutdated ? "; the log has moved on, so the newer segments follow" : "";
        alarm("snapshot-received", `entry ${index} from node ${member.nodeId}${note}`);
        // Loading the index of an outdated store would only give the log more time to move on.
        if (!isOutdated || round === roundsMax) return index;
      }
    } catch (error) {
      if (!isStrongroomError(error)) {
        // The disk is full or failing, so the next start must be able to free it.
        await received.remove();
        throw error;
      }
      await discardIncoming(receiver, receiver.dataDir);
      requireRunning(stopping);
      alarm("snapshot-waits", error, `${member.nodeId}: ${error.message}`);
    }
  }
  await scheduler.delay(failedPauseMs);
  return null;
}

/** After a lost connection, the complete files are kept and only the rest are requested. */
async function fetchFrom(
  { peers: { network }, scheduler, stopping, primitives, copying }: NodeSystem,
  log: ClusterLog,
  member: Member,
  receiver: Receiver,
): Promise<number> {
  assert(network !== null);
  const received = new ReceivedFiles(receiver, receiver.dataDir);
  let filesMost = 0;
  const policy: RetryPolicy = {
    backoff: (count) => pauseMs * count,
    attemptsMax: attemptsMax + 1,
    retryIf: (error) =>
      filesMost > 0 && !stopping() && isStrongroomError(error, "PEER_UNREACHABLE"),
  };
  return retry({ scheduler }, policy, async (progressed) => {
    const held = await received.fingerprints(primitives);
    const need = { from: log.first, position: receiver.position, wantsSize: true };
    const stream = network.snapshot(member, need, held);
    return receiveSnapshot(receiver, whileRunning(stream, stopping), copying).finally(() => {
      const { length } = received.names;
      if (length > filesMost) progressed();
      filesMost = Math.max(filesMost, length);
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
