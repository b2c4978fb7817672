/**
 * The steps of a cycle that work on one node's files. The leader calls each step on every node
 * until it is done. A step depends only on the files, so it is safe to repeat, even after a restart
 * or after the node has received another node's store.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { flushDeletions } from "../../replica/flush/deletions.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { CycleRow, NodeCounts } from "../../replica/shared/erasure-rows.ts";
import { rewriting } from "../operations.ts";
import { copiesOf, dataUnder } from "../proof.ts";
import type { KeyRequests } from "../requests.ts";
import { purgeRetiredKeys } from "../retirement.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { erasureStep } from "./peers.ts";
import { rewriteBytesPerSecond } from "./schedule.ts";

/** A node that is behind is reported once it has applied no entry for this long. */
const stallMsMax = 5000;
const pollMs = 10;

/** Resolves once the node has applied an entry and can write to its store. @throws PEER_BEHIND. */
async function reach(replica: ErasureReplica, index: number): Promise<void> {
  const { machine, storageKeys, executor, node } = replica;
  const progress = (): number => Math.min(machine.appliedIndex, index);
  const isReady = await waitUntil(node, { pollMs, deadlineMs: stallMsMax, progress }, () => {
    replica.state.requireHealthy();
    const isThere = machine.appliedIndex >= index && !executor.effectsPending;
    return isThere && storageKeys.mayWrite && replica.state.isServing;
  });
  if (!isReady)
    throw new StrongroomError("PEER_BEHIND", `at entry ${machine.appliedIndex} of ${index}`);
}

/** Flushes all deletions up to an entry to the store. */
export const flushCall = definePeerCall(
  "erasure.flush",
  erasureStep,
  async (replica: ErasureReplica, index: number) => {
    await reach(replica, index);
    await flushDeletions(replica);
    replica.state.requireHealthy();
    return true;
  },
);

/**
 * Starts re-encrypting a key's data if necessary. @returns the bytes left, which is 0 only when
 * done.
 */
async function rewriteKey(requests: KeyRequests, keyId: number): Promise<number> {
  const { store, rewrites, node } = requests.replica;
  const { bytesLeft, segmentsLeft, corrupted } = store.compactor.rewriteProgress(keyId);
  const state = rewrites.info(keyId)?.state;
  if (corrupted > 0 && corrupted === segmentsLeft)
    throw new StrongroomError(
      "ERASE_BLOCKED",
      `key ${keyId} has ${corrupted} corrupted segment(s)`,
    );
  if (segmentsLeft === 0) return state === "running" ? 1 : 0;
  if (state === "paused")
    throw new StrongroomError("ERASE_BLOCKED", `the re-encryption of key ${keyId} is paused`);
  if (state !== "running") {
    const request = node.random.public(16).toString("hex");
    await rewriting(requests).startRewrite(request, keyId, rewriteBytesPerSecond);
  }
  return Math.max(bytesLeft, 1);
}

export interface OldData extends Pick<CycleRow, "keys" | "commitTs"> {
  /** The node first applies the log up to this entry. */
  readonly index: number;
}

/**
 * Re-encrypts the live records under old keys, and then removes the old tombstones.
 * @returns the bytes left, which is 0 only when the step is done.
 */
export const rewriteCall = definePeerCall(
  "erasure.rewrite",
  erasureStep,
  async (requests: KeyRequests, { index, keys, commitTs }: OldData) => {
    const { replica } = requests;
    const { control, store } = replica;
    await reach(replica, index);
    let bytesLeft = 0;
    // Key 0 stands for segments from before the database was encrypted.
    for (const keyId of [0, ...keys.filter((id) => control.keys.get(id)?.purpose === "storage")])
      bytesLeft += await rewriteKey(requests, keyId);
    if (bytesLeft > 0) return bytesLeft;
    const corrupted = store.closedSegments().filter(({ corruption }) => corruption !== null).length;
    if (corrupted > 0)
      throw new StrongroomError("ERASE_BLOCKED", `${corrupted} corrupted segment(s)`);
    return store.compactor.clearTombstones(BigInt(commitTs));
  },
);

/** Counts what remains of the retired keys in the files. @throws ERASE_BLOCKED if anything does. */
export const countCall = definePeerCall(
  "erasure.count",
  erasureStep,
  async (replica: ErasureReplica, { index, keys, commitTs }: OldData): Promise<NodeCounts> => {
    const { store, node, machine } = replica;
    await reach(replica, index);
    await purgeRetiredKeys(replica);
    await store.removed();
    const keyIds = keys.filter((id) => replica.control.keys.has(id));
    const evidence = await dataUnder(replica, keyIds);
    const counted = [...evidence.surfaces, ...(await copiesOf(replica, keyIds))];
    const found = Object.fromEntries(counted.map(({ surface, count }) => [surface, count]));
    // The keyring file is the additional one.
    const filesExamined = evidence.filesExamined + 1;
    found["byte of segments with old tombstones"] = await store.compactor.clearTombstones(
      BigInt(commitTs),
    );
    const left = Object.entries(found).filter(([, count]) => count > 0);
    const places = left.map(([surface, count]) => `${count} ${surface}(s)`).join(", ");
    if (left.length > 0) throw new StrongroomError("ERASE_BLOCKED", `left are ${places}`);
    return { nodeId: node.identity.id, appliedIndex: machine.appliedIndex, filesExamined, found };
  },
);
