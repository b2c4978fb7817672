/**
 * Conditions that every live node in a cluster must meet before a key change. Otherwise a node
 * might be unable to decrypt new entries or its own store, for example because its KEK service is
 * unreachable. An embedded node is the only member of its cluster.
 * @module
 */

import type { KeyId } from "../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { type RetryPolicy, retry } from "../base/retry.ts";
import { waitUntil } from "../base/wait-until.ts";
import type { NodeStatus } from "../replica/api/api.ts";
import { durableCall } from "../replica/api/ask-positions.ts";
import type { ProofCount } from "../replica/api/key-api.ts";
import { definePeerCall, longCallMsMax } from "../replica/peers/peer-call.ts";
import { statusCall } from "../replica/status.ts";
import { liveOthers, type Member } from "../storage/log/cluster-log.ts";
import type { KeyFiles } from "./key-files.ts";
import { dataUnder } from "./proof.ts";

/** Gives the other nodes five seconds, from the last progress of one that is catching up. */
const memberRetries: RetryPolicy = {
  backoff: 100,
  attemptsMax: 50,
  retryIf: (error) =>
    isStrongroomError(error, "CONTROL_MEMBER_INCAPABLE", "CONTROL_CUTOVER_ORDER", "KEY_IN_USE"),
};

interface Problem {
  readonly nodeId: string;
  readonly text: string;
}

function others({ cluster }: KeyFiles): Member[] {
  return cluster === null ? [] : liveOthers(cluster);
}

const statusAt = ({ node }: KeyFiles, member: Member) => node.peers.atNode(member, statusCall);

/**
 * Lists where a node's files still have data under keys that are about to be retired. If only
 * linked files are left, a snapshot for a Redis replica gives way, so that the next attempt
 * succeeds.
 * @throws CONTROL_KEY_ACTIVE if the node has not applied the rotation yet.
 */
export const proofCall = definePeerCall(
  "proof",
  { idempotent: true, timeoutMs: longCallMsMax },
  async (replica: KeyFiles, keyIds: readonly number[]): Promise<{ counted: ProofCount[] }> => {
    const active = keyIds.find((keyId) => replica.control.keys.get(keyId)?.state === "active");
    if (active !== undefined) throw new StrongroomError("CONTROL_KEY_ACTIVE", `key ${active}`);
    const counted = (await dataUnder(replica, keyIds)).surfaces.filter(({ count }) => count > 0);
    const places = counted.map(({ surface }) => surface);
    const isOnlyLinked = places.includes("linked file") && !places.includes("store segment");
    if (isOnlyLinked) await replica.redisReplicas?.abortSnapshot();
    return { counted };
  },
);

/** The first other node for which `problem` returns a string, or null if there is none. */
async function firstProblem(
  replica: KeyFiles,
  problem: (member: Member) => Promise<string | null>,
): Promise<Problem | null> {
  const ask = async (member: Member): Promise<Problem | null> => {
    const { nodeId } = member;
    try {
      const text = await problem(member);
      return text === null ? null : { nodeId, text };
    } catch (error) {
      return { nodeId, text: (error as Error).message };
    }
  };
  const found = await Promise.all(others(replica).map(ask));
  return found.find((one) => one !== null) ?? null;
}

/** Repeats a check that another node can pass only after it has applied this node's entries. */
function retryWhileCatchingUp(replica: KeyFiles, check: () => Promise<void>): Promise<void> {
  const { appliedIndex } = replica.machine;
  let leastLag = Number.POSITIVE_INFINITY;
  return retry(replica.node, memberRetries, (progressed) =>
    check().catch(async (error) => {
      const applied = await appliedByMembers(replica, false);
      const lag = applied.reduce((sum, index) => sum + Math.max(0, appliedIndex - index), 0);
      if (lag < leastLag) progressed();
      leastLag = Math.min(leastLag, lag);
      throw error;
    }),
  );
}

/**
 * Resolves once every live node has unwrapped the key. A halted node gets it when it restarts.
 * @throws CRYPTO_KEY_UNKNOWN if this node does not hold the key; CONTROL_MEMBER_INCAPABLE if
 *   another node still does not hold it after a few seconds.
 */
export async function requireHeld(replica: KeyFiles, keyId: KeyId): Promise<void> {
  const { keystore } = replica.node;
  if (!keystore.has(keyId)) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `key ${keyId}`);
  const lacks = async (member: Member): Promise<string | null> => {
    const { cluster, state } = await statusAt(replica, member);
    if (state === "halted") return null;
    return cluster?.heldKeys.includes(keyId) === true ? null : `it does not have key ${keyId}`;
  };
  await retryWhileCatchingUp(replica, async () => {
    const problem = await firstProblem(replica, lacks);
    if (problem !== null) throw incapable(problem);
  });
}

function incapable({ nodeId, text }: Problem): StrongroomError {
  return new StrongroomError("CONTROL_MEMBER_INCAPABLE", `${nodeId}: ${text}`);
}

/**
 * Requires that every node of the group is running, has applied the previous step of the migration,
 * and can encrypt. A node that missed a step would keep its plaintext.
 * @throws CONTROL_MEMBER_INCAPABLE, ENCRYPTION_NODE_DOWN.
 */
export async function requireCapableMembers(replica: KeyFiles): Promise<void> {
  const { keyringIndex } = replica.control;
  const incapacity = async (member: Member): Promise<string | null> => {
    const { state, appliedIndex, cluster } = await statusAt(replica, member);
    if (state !== "serving") return `it is ${state}`;
    const lag = appliedIndex < keyringIndex ? `it has not applied entry ${keyringIndex} yet` : null;
    return cluster?.incapable ?? lag;
  };
  await retryWhileCatchingUp(replica, async () => {
    await requireAllMigrating(replica);
    const problem = await firstProblem(replica, incapacity);
    if (problem !== null) throw incapable(problem);
  });
}

/** @throws ENCRYPTION_NODE_DOWN. */
function requireAllMigrating(replica: KeyFiles): Promise<void> {
  return requireAllRunning(replica).catch((error: StrongroomError) => {
    if (error.code !== "KEY_NODE_DOWN") throw error;
    throw new StrongroomError("ENCRYPTION_NODE_DOWN", error.detail);
  });
}

/**
 * Requires a proof from every other node that its store has no unencrypted file.
 * @throws CONTROL_CUTOVER_ORDER, ENCRYPTION_NODE_DOWN.
 */
export async function requireEncryptedStores(replica: KeyFiles): Promise<void> {
  const left = async (member: Member): Promise<string | null> => {
    const { counted } = await replica.node.peers.atNode(member, proofCall, [0]);
    const found = counted.find(({ surface }) => ["store segment", "linked file"].includes(surface));
    if (found === undefined) return null;
    return `${found.count} unencrypted files are left: run keys rewrite 0 --wait there first`;
  };
  await retryWhileCatchingUp(replica, async () => {
    await requireAllMigrating(replica);
    const problem = await firstProblem(replica, left);
    if (problem === null) return;
    throw new StrongroomError("CONTROL_CUTOVER_ORDER", `node ${problem.nodeId}: ${problem.text}`);
  });
}

/**
 * The nodes of other groups can reach this group only if they can unwrap its peer key.
 * @throws CONTROL_MEMBER_INCAPABLE unless each one that is running has one of these KEKs.
 */
export async function requireKekInOtherGroups({ node }: KeyFiles, kekIds: readonly string[]) {
  const groups = node.cluster?.groups;
  for (const { group, members } of groups?.all ?? []) {
    if (group === groups?.own) continue;
    for (const member of members.filter(({ alive }) => alive)) {
      const nodeId = `${member.nodeId} of group ${group}`;
      const text = await node.peers.atNode({ ...member, group }, statusCall).then(
        (status) => missingKek(status, kekIds),
        (error: Error) => error.message,
      );
      if (text !== null) throw incapable({ nodeId, text });
    }
  }
}

function missingKek({ cluster }: NodeStatus, kekIds: readonly string[]): string | null {
  if (kekIds.some((id) => cluster?.kekIds.includes(id))) return null;
  return `it has none of the KEKs ${kekIds.join(", ")} in its configuration`;
}

/**
 * Every live node must be able to unwrap its keys again at its next start.
 * @param kekIds - The KEKs that wrap a key after the change.
 * @throws CONTROL_MEMBER_INCAPABLE.
 */
export async function requireKekAtMembers(
  replica: KeyFiles,
  kekIds: readonly string[],
): Promise<void> {
  const lacks = async (member: Member) => missingKek(await statusAt(replica, member), kekIds);
  const problem = await firstProblem(replica, lacks);
  if (problem !== null) throw incapable(problem);
}

/**
 * @throws UPGRADE_REFUSED unless every node in the group is running and supports the feature level.
 */
export async function requireLevelAtMembers(replica: KeyFiles, level: number): Promise<void> {
  const refuse = (detail: string): never => {
    throw new StrongroomError("UPGRADE_REFUSED", detail);
  };
  const lacks = (max: number) => (max >= level ? null : `it supports only level ${max}`);
  const { build, identity } = replica.node;
  if (build.levelMax < level) refuse(`node ${identity.id}: ${lacks(build.levelMax)}`);
  await requireAllRunning(replica).catch((error: StrongroomError) => {
    if (error.code !== "KEY_NODE_DOWN") throw error;
    refuse(`${error.detail}, is not running`);
  });
  const ask = async (member: Member) => lacks((await statusAt(replica, member)).featureLevelMax);
  const problem = await firstProblem(replica, ask);
  if (problem !== null) refuse(`node ${problem.nodeId}: ${problem.text}`);
}

/**
 * Hazard: the other checks skip a node that is down. A caller that needs every node must therefore
 * contact them immediately after this check, and repeat it before each retry.
 * @throws KEY_NODE_DOWN if a node in the cluster is not running.
 */
export async function requireAllRunning(replica: KeyFiles): Promise<void> {
  const { identity, cluster } = replica.node;
  const known = (await cluster?.root.nodes()) ?? [];
  const alive = new Set([identity.id, ...others(replica).map(({ nodeId }) => nodeId)]);
  for (const { nodeId, clientAddress } of known)
    if (!alive.has(nodeId))
      throw new StrongroomError("KEY_NODE_DOWN", `node ${nodeId}, last seen at ${clientAddress}`);
}

export const describeKeys = (keyIds: readonly number[]): string =>
  keyIds.length === 1 ? `key ${keyIds[0]}` : `one of the keys ${keyIds[0]} to ${keyIds.at(-1)}`;

/**
 * Requires a proof from every node that its files contain no data under the keys. A node that is
 * down cannot provide one, and its disk may still hold such data.
 * @throws KEY_IN_USE, KEY_NODE_DOWN.
 */
export async function requireUnusedByMembers(replica: KeyFiles, keyIds: readonly number[]) {
  const { cluster, peers } = replica.node;
  if (cluster === null) return;
  const left = async (member: Member): Promise<string | null> => {
    const [found] = (await peers.atNode(member, proofCall, keyIds)).counted;
    return found === undefined ? null : `${found.count} ${found.surface}(s)`;
  };
  // A follower learns with a short delay that the leader has deleted log entries.
  await retryWhileCatchingUp(replica, async () => {
    await requireAllRunning(replica);
    const problem = await firstProblem(replica, left);
    if (problem === null) return;
    throw new StrongroomError(
      "KEY_IN_USE",
      `${describeKeys(keyIds)}, on node ${problem.nodeId}: ${problem.text}`,
    );
  });
}

/**
 * The indexes of the last entries that the other nodes have applied.
 * @param all - If true, every node must be running and respond. Otherwise missing responses are
 *   ignored.
 * @throws KEY_NODE_DOWN, PEER_UNREACHABLE.
 */
export async function appliedByMembers(replica: KeyFiles, all: boolean): Promise<number[]> {
  const { cluster } = replica.node;
  if (cluster === null) return [];
  if (all) await requireAllRunning(replica);
  return Promise.all(
    others(replica).map(async (member) => {
      const status = statusAt(replica, member);
      return (await (all ? status : status.catch(() => null)))?.appliedIndex ?? 0;
    }),
  );
}

/** Gives the other live nodes five seconds to apply an entry, and does not fail if one is late. */
export async function awaitApplied(replica: KeyFiles, index: number): Promise<void> {
  await waitUntil(replica.node, { pollMs: 20, deadlineMs: 5000 }, async () =>
    (await appliedByMembers(replica, false)).every((applied) => applied >= index),
  );
}

/** Flushes everything that has been applied to the stores of all live nodes. */
export async function flushMembers(replica: KeyFiles): Promise<void> {
  const { peers } = replica.node;
  await Promise.all(others(replica).map((member) => peers.atNode(member, durableCall)));
}
