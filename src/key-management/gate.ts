/**
 * The mutator gate. Every node of a group applies a change to the keyring, and halts if it cannot
 * save or unwrap the result. The leader therefore checks the preconditions on all running nodes
 * before it proposes a change, whichever node or job asked for it. Nodes that are down or halted
 * apply nothing, so they never prevent an urgent rotation. See docs/design/keys.md#key-changes.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { isRetryable, retry } from "../base/retry.ts";
import { unwrapDek, type WrappedDek } from "../control/deks.ts";
import { checkPreconditions } from "../control/preconditions.ts";
import { definePeerCall } from "../replica/peers/peer-call.ts";
import { errorAtNode } from "../replica/peers/peers.ts";
import type { Replica } from "../replica/replica.ts";
import { type ClusterLog, liveOthers, type Member } from "../storage/log/cluster-log.ts";

const callMsMax = 5000;
const retryMs = 100;
/** A node that has just died counts as alive for one failure timeout. */
const silenceTimeouts = 1.5;

async function checkNode({ node, control, state }: Replica): Promise<void> {
  if (state.haltedBy !== null) return;
  const { bootstrapped } = control;
  const facts = { bootstrapped, kekConfigured: node.kekSet.keks.length > 0 };
  await checkPreconditions(facts, node.keeper.probe, bootstrapped ? "keys" : "file");
}

const preconditionsCall = definePeerCall(
  "key-preconditions",
  { idempotent: true, timeoutMs: callMsMax },
  checkNode,
);

const trialUnwrapCall = definePeerCall(
  "trial-unwrap",
  { idempotent: true, timeoutMs: callMsMax },
  async ({ node, state }: Replica, key: WrappedDek): Promise<void> => {
    if (state.haltedBy !== null) return;
    const raw = await unwrapDek(key, node.keeper.document.cluster, node.kekSet.keks);
    raw.fill(0);
  },
);

export const gateCalls = [preconditionsCall, trialUnwrapCall];

const isUnanswered = (error: unknown): boolean =>
  isStrongroomError(error, "PEER_UNREACHABLE", "PEER_BEHIND");

/** Asks until the node responds or is declared dead. */
async function checkMember({ node }: Replica, log: ClusterLog, member: Member): Promise<void> {
  const isAlive = (): boolean =>
    liveOthers(log).some(({ incarnation }) => incarnation === member.incarnation);
  const policy = {
    backoff: retryMs,
    deadlineMs: Math.max(callMsMax, silenceTimeouts * log.failureTimeoutMs),
    retryIf: (error: Error) => isUnanswered(error) && isAlive(),
  };
  try {
    await retry(node, policy, () => node.peers.atNode(member, preconditionsCall));
  } catch (error) {
    if (!isAlive()) return;
    if (!isUnanswered(error)) throw errorAtNode(error, member.nodeId);
    const detail = `${member.nodeId}: it is running, but unreachable; repair the link or stop it`;
    throw new StrongroomError("CONTROL_MEMBER_INCAPABLE", detail, { cause: error });
  }
}

/**
 * Must be called on the leader before it proposes a change to the keyring.
 * @throws ADMIN_GATE_*, or CONTROL_MEMBER_INCAPABLE for a node that follows the log but cannot be
 *   asked. In a cluster, the error names the node.
 */
export async function passGate(replica: Replica): Promise<void> {
  const { cluster: log, node } = replica;
  if (log === null) return checkNode(replica);
  const own = checkNode(replica).catch((error) => {
    throw errorAtNode(error, node.identity.id);
  });
  await Promise.all([own, ...liveOthers(log).map((member) => checkMember(replica, log, member))]);
}

/**
 * Lets the other running nodes unwrap a new key before it is proposed. A temporary failure passes,
 * because the node then waits at the entry instead of halting, and `requireHeld` reports it.
 * @throws the permanent KEK error of a node, with its id.
 */
export async function requireUnwrappable({ cluster, node }: Replica, key: WrappedDek) {
  const { keyId, purpose } = key;
  const wrappedKeys = key.wrappedKeys.map((one) => ({ ...one, bytes: Buffer.from(one.bytes) }));
  const tryAt = (member: Member): Promise<void> =>
    node.peers
      .atNode(member, trialUnwrapCall, { keyId, purpose, wrappedKeys })
      .catch((error: StrongroomError) => {
        if (!isRetryable(error)) throw errorAtNode(error, member.nodeId);
      });
  if (cluster !== null) await Promise.all(liveOthers(cluster).map(tryAt));
}
