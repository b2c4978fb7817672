/**
 * Lets an operator manage encryption keys through any node of a cluster. Operations that change the
 * keys, such as a rotation, are forwarded to the leader, because they append to the log.
 * Re-encryption of the store's files runs on every live node, and all other operations affect only
 * the node that was called. A retried request keeps its id, so it is safe to resend it to a new
 * leader.
 * @module
 */

import { isStrongroomError } from "../../base/errors.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { keyOperations } from "../../key-management/operations.ts";
import { requestBytesOf } from "../../key-management/requests.ts";
import type { Applied, KeyOperations } from "../../replica/api/key-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { errorAtNode } from "../../replica/peers/peers.ts";
import type { Replica } from "../../replica/replica.ts";

const leaderOperations = [
  "bootstrap",
  "enableStorage",
  "enableLog",
  "rotate",
  "addKek",
  "removeKek",
  "replaceKek",
  "fence",
  "retire",
  "raiseLevel",
  "pruneBackup",
] as const;

const storeOperations = [
  "startRewrite",
  "pauseRewrite",
  "resumeRewrite",
  "throttleRewrite",
  "cancelRewrite",
] as const;

type Operation = (...args: unknown[]) => Promise<Applied>;

function keyCallOf(name: keyof KeyOperations) {
  // These calls have no timeout, because an operation on keys may have to wait for a full backup.
  // If the called node fails, the caller notices it from the broken connection.
  const properties = { idempotent: true, timeoutMs: Infinity };
  return definePeerCall(`keys.${name}`, properties, (replica: Replica, args: unknown[]) =>
    (keyOperations(replica)[name] as Operation)(...args),
  );
}

type KeyCall = ReturnType<typeof keyCallOf>;

const leaderCalls = new Map(leaderOperations.map((name) => [name, keyCallOf(name)]));
const storeCalls = new Map(storeOperations.map((name) => [name, keyCallOf(name)]));

/** These are the only operations on encryption keys that other nodes may request. */
export const keyCalls = [...leaderCalls.values(), ...storeCalls.values()];

/**
 * After the leader has changed the encryption keys on a follower's behalf, the follower waits until
 * it has applied that change itself. It gives up if it applies no log entry for this long.
 */
const stallMsMax = 5000;
const pollMs = 100;

async function onLeader(present: () => Replica, call: KeyCall, args: unknown[]): Promise<Applied> {
  const { peers, scheduler } = present().node;
  const [request] = args;
  const isInHistory = (): boolean =>
    typeof request === "string" && present().control.history.find(requestBytesOf(request)) !== null;
  const isRepeated = isInHistory();
  const done = await peers.atLeader(call, args).catch((error) => {
    // Each node has its own settings for key-encryption keys (KEKs), so add the leader's id to a
    // KEK error, to tell the operator which node to correct.
    const isOfKek =
      isStrongroomError(error) && error.code.startsWith("KEK_") && error.facts.nodeId === undefined;
    const leader = peers.leads() ? null : present().cluster?.leader;
    throw isOfKek && leader ? errorAtNode(error, leader.nodeId) : error;
  });
  // Wait until this node has applied the leader's change to the keys, because the operator may ask
  // this node for the keys right away.
  const progress = (): number => present().machine.appliedIndex;
  const policy = { pollMs, deadlineMs: stallMsMax, progress };
  await waitUntil({ scheduler }, policy, () => progress() >= done.appliedIndex);
  // If the leader's reply was lost (in a failover, for example), the request was retried, and the
  // retry found nothing left to do. Still tell the operator that the request changed the keys.
  return !isRepeated && isInHistory() ? { ...done, changed: true } : done;
}

/**
 * Runs an operation that controls re-encryption on every live node of the group.
 * @returns this node's result.
 * @throws an error that identifies the failed node.
 */
async function onEveryNode({ node }: Replica, call: KeyCall, args: unknown[]) {
  const [result] = await node.peers.atEveryNode(call, args, (error, member) => {
    if (member === null) throw error;
    // Ignore another node that has no re-encryption in progress, because it may have finished.
    if (isStrongroomError(error, "REWRITE_NOT_FOUND")) return null;
    throw errorAtNode(error, member.nodeId);
  });
  return result;
}

/**
 * Returns the operations on encryption keys for the admin service of a cluster member.
 * @param present - Returns the current `Replica` object, which the node replaces when it installs a
 *   snapshot.
 */
export function forwardedKeyOperations(present: () => Replica): KeyOperations {
  const operations: Record<string, (...args: unknown[]) => unknown> = {};
  for (const name of Object.keys(keyOperations(present())) as (keyof KeyOperations)[])
    operations[name] = (...args) => (keyOperations(present())[name] as Operation)(...args);
  for (const [name, call] of leaderCalls)
    operations[name] = (...args) => onLeader(present, call, args);
  for (const [name, call] of storeCalls)
    operations[name] = (...args) => onEveryNode(present(), call, args);
  return operations as unknown as KeyOperations;
}
