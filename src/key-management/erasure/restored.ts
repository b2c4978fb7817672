/**
 * Reapplies erasures to a state that was restored from a backup. An erasure is skipped if that
 * state has already deleted its keys, so keys that reuse the prefix later are kept. Hazard: the
 * deleted records would end up in the next backup, so the restore also destroys the old keys.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { flushDeletions } from "../../replica/flush/deletions.ts";
import type { Marks } from "../../replica/shared/erasure-rows.ts";
import { Args } from "../../state/commands/args.ts";
import { forgetEvaluated } from "../../state/commands/server/erasure.ts";
import type { KeyRequests } from "../requests.ts";
import { retireAll } from "../retirement.ts";
import { Rotation } from "../rotation.ts";
import { type MarkedOrder, readListed } from "./backups.ts";
import { lastCommitTs, oldKeys } from "./cycle.ts";
import { deleteKeys, record } from "./deletion.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { PrefixMatcher } from "./marks.ts";
import { searchedShare } from "./search.ts";
import { changeRows, write } from "./writes.ts";

/** Reports the progress of a step, from 0 to 1. It throws to abort the work. */
type Progress = (step: string, part: number) => void;
/** Retries `work` while a KEK is not responding. */
type Retry = (work: () => Promise<unknown>) => Promise<unknown>;

const pollMs = 10;

/** The listed erasures that the state does not know about. */
function unknownTo({ erasures }: ErasureReplica, listed: readonly Uint8Array[]): MarkedOrder[] {
  return listed.map(readListed).filter(({ order }) => erasures.get("erasure", order.id) === null);
}

/**
 * Matches the keys in a restored state that were erased later.
 * @param listed - The erasures that the backup lists.
 */
export function erasedLater(replica: ErasureReplica, listed: readonly Uint8Array[]): PrefixMatcher {
  const { erasures, node } = replica;
  const isDeleting = ([id]: [string, Marks]) => erasures.get("erasure", id)?.state === "deleting";
  const later = unknownTo(replica, listed).flatMap(({ order, marks }) =>
    marks === null ? [] : [[order.id, marks] as const],
  );
  return new PrefixMatcher(node.primitives, [
    ...[...erasures.all("marks")].filter(isDeleting),
    ...later,
  ]);
}

/** Re-encrypts all records under a key without throttling, because no client is waiting. */
async function rewrite(replica: ErasureReplica, keyId: number, progress: Progress): Promise<void> {
  const { store, node } = replica;
  const { compactor } = store;
  const { bytesLeft: bytes } = compactor.rewriteProgress(keyId);
  compactor.order({ keyId, bytesPerSecond: Number.POSITIVE_INFINITY, paused: false });
  await waitUntil(node, { pollMs }, async () => {
    const { segmentsLeft, corrupted, bytesLeft } = compactor.rewriteProgress(keyId);
    if (segmentsLeft === 0) return true;
    if (corrupted > 0)
      throw new StrongroomError("KEY_IN_USE", `key ${keyId} has corrupted segments`);
    // A full disk or a failed write ends the wait here.
    await replica.flusher.flush();
    progress(`erasing the records of key ${keyId}`, 1 - bytesLeft / bytes);
    return false;
  });
  compactor.withdraw(keyId);
}

/** Leaves no record under these inactive keys, and no tombstone up to the commit timestamp. */
export async function eraseRecords(
  replica: ErasureReplica,
  keyIds: readonly number[],
  commitTs: bigint,
  progress: Progress,
): Promise<void> {
  const { store, control } = replica;
  // Key 0 stands for segments from before the database was encrypted.
  for (const id of [0, ...keyIds.filter((id) => control.keys.get(id)?.purpose === "storage")])
    await rewrite(replica, id, progress);
  for (let left = 1, before = 0; left > 0; before = left) {
    left = await store.compactor.clearTombstones(commitTs);
    if (left > 0 && left === before) throw new StrongroomError("STORE_DISK_FULL");
    progress("erasing the hashes of key names", left === 0 ? 1 : 0);
  }
  await store.removed();
}

/** Does a cycle's work on the files, for a standalone node that is not serving. */
async function eraseFiles(requests: KeyRequests, progress: Progress, retry: Retry): Promise<void> {
  const { replica } = requests;
  const { machine } = replica;
  await replica.maintenance.deleteExpired();
  await write(replica, forgetEvaluated, new Args());
  await flushDeletions(replica);
  const commitTs = lastCommitTs(replica);
  const old = oldKeys(replica, machine.appliedIndex);
  for (const purpose of ["storage", "log"] as const)
    await retry(() => new Rotation(requests).because("erasure", purpose));
  const keyIds = old.map(({ id }) => id);
  await eraseRecords(replica, keyIds, commitTs, progress);
  await retireAll(requests, keyIds);
}

/**
 * The restored replica must be the leader. After its start, the node confirms and certifies these
 * erasures like any others.
 * @param listed - The erasures that the backup lists.
 * @returns the number of erasures whose keys it deleted.
 */
export async function repeatErasures(
  requests: KeyRequests,
  listed: readonly Uint8Array[],
  progress: Progress,
  retry: Retry,
): Promise<number> {
  const { replica } = requests;
  const { erasures } = replica;
  const cycle = erasures.get("cycle");
  // That cycle's finished steps were done on other nodes' files.
  if (cycle !== null && cycle.step !== "done")
    await changeRows(replica, erasures.step("cycle", "", cycle, { ...cycle, step: "prepare" }));
  // The request to delete older backups applied to the original timeline.
  for (const { order, marks } of unknownTo(replica, listed))
    await record(replica, { order: { ...order, now: false }, marks });
  const count = erasures.list("erasure").filter(({ state }) => state === "deleting").length;
  if (count === 0) return 0;
  await deleteKeys(replica, () => {
    const search = erasures.get("search");
    progress(`repeating ${count} erasure(s)`, search === null ? 1 : searchedShare(replica, search));
  });
  await eraseFiles(requests, progress, retry);
  return count;
}
