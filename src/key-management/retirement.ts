/**
 * Retires a key by fencing it, proving that it is unused, and destroying it. After the retire
 * entry, every wrapped copy of the key is removed from the keyring file, the control records and
 * the log, its rows are deleted from the registry, and the key is zeroed in memory. The entry
 * cannot be undone, so any remaining data is counted first. If the node stops before the old files
 * are purged, the next start completes the purge. See docs/operations.
 * @module
 */
import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { proposeChange } from "../control/start.ts";
import type { KeyRow } from "../control/state.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { evidenceOf } from "../replica/keystate/key-usage.ts";
import { type ClearingDeps, purgeLog, purgeWrappedKeys } from "../replica/keystate/purge.ts";
import { passGate } from "./gate.ts";
import type { KeyFiles } from "./key-files.ts";
import {
  describeKeys,
  flushMembers,
  requireAllRunning,
  requireUnusedByMembers,
} from "./members.ts";
import { doneBefore, type KeyRequests } from "./requests.ts";

/** The timeout is long, because the operation copies old segments and empties the log. */
const retireMsMax = 600_000;
/** Base backups and other key operations wait while one batch of keys is retired. */
const batchKeysMax = 100;

/** Implements `KeyOperations.fence`. No later entry or new incarnation may use the key. */
export function fence(requests: KeyRequests, request: RequestId, keyId: number): Promise<Applied> {
  return requests.mutate(request, doneBefore("fence", keyId), (id) => {
    checkRetirable(requests.replica, keyId);
    return fenceNow(requests, id, keyId);
  });
}

function fenceNow(requests: KeyRequests, request: Buffer, keyId: number): Promise<Applied> {
  return requests.entry({
    stamp: requests.stamp(request),
    make: (stamp) => proposeChange({ kind: "fence", keyId: keyId as KeyRow["id"] }, stamp),
  });
}

/**
 * Implements `KeyOperations.retire`.
 * @throws CONTROL_KEY_UNKNOWN, CONTROL_KEY_ACTIVE; KEY_IN_USE with the data that remains under the
 *   key; CLEARING_INCOMPLETE if the key is retired but the request must be retried to purge the
 *   rest; LOG_UNREACHABLE or DIRECTORY_* if it is retired but etcd still has its wrapped copies.
 */
export async function retire(
  requests: KeyRequests,
  request: RequestId,
  keyId: number,
): Promise<Applied> {
  const { replica } = requests;
  const applied = await requests.mutate(
    request,
    doneBefore("retire", keyId),
    async (id) => {
      const row = checkRetirable(replica, keyId);
      if (row.state !== "retired") await fenceUnused(requests, [row], () => id);
      const retired = await destroy(requests, id, row.id);
      await purgeWrappedKeys(clearing(replica), [keyId]);
      await replica.backup?.requestBase();
      return retired;
    },
    retireMsMax,
  );
  if (!applied.changed) await requests.exclusive(() => purgeRetiredKeys(replica), retireMsMax);
  await replica.clusterRole.shareKeyring();
  return applied;
}

/**
 * Retires the keys of an erasure or a restore, of which there may be thousands. Each batch shares
 * its checks and purges, and the caller takes the base backup and publishes the keyring.
 * @param retired - Called for each key.
 * @throws the same errors as `retire`.
 */
export async function retireAll(
  requests: KeyRequests,
  keyIds: readonly number[],
  retired: (keyId: number) => void = () => {},
): Promise<void> {
  const { replica } = requests;
  const isLeft = (id: number) => (replica.control.keys.get(id)?.state ?? "retired") !== "retired";
  const requestOf = (id: number) => requests.derived("erasure", "retire", id);
  const retireBatch = async (): Promise<void> => {
    requests.requireServing();
    replica.state.requireLeader();
    await passGate(replica);
    const batch = keyIds.filter(isLeft).slice(0, batchKeysMax);
    const rows = batch.map((id) => checkRetirable(replica, id));
    await fenceUnused(requests, rows, requestOf);
    try {
      for (const { id } of rows) {
        await destroy(requests, requestOf(id), id);
        assert(!isLeft(id), "a retirement has had no effect");
        retired(id);
      }
    } finally {
      const done = batch.filter((id) => !isLeft(id));
      if (done.length > 0) await purgeWrappedKeys(clearing(replica), done);
    }
  };
  while (keyIds.some(isLeft)) await requests.exclusive(retireBatch, retireMsMax);
}

function checkRetirable({ control }: KeyFiles, keyId: number): KeyRow {
  const row = control.keys.get(keyId);
  if (row === undefined) throw new StrongroomError("CONTROL_KEY_UNKNOWN", `key ${keyId}`);
  if (row.state === "active") throw new StrongroomError("CONTROL_KEY_ACTIVE", `key ${keyId}`);
  return row;
}

/** Flushes the store, and purges the log if it may have entries under these keys. */
async function prepare(replica: KeyFiles, rows: readonly KeyRow[]): Promise<void> {
  for (const { id, activated, state } of rows)
    if (activated === 0 && state === "decrypt-only")
      throw new StrongroomError("KEY_IN_USE", `key ${id} belongs to a rotation in progress`);
  // The purge would delete the entries that a stopped node needs, or wait in vain for its store.
  await requireAllRunning(replica);
  await replica.flusher.flush();
  if (rows.some(({ purpose }) => purpose === "log")) await purgeLog(clearing(replica));
}

/**
 * Checks that nothing is left under the keys, both before and after their fences.
 * @param requestOf - The id of the request that retires a key.
 */
async function fenceUnused(
  requests: KeyRequests,
  rows: readonly KeyRow[],
  requestOf: (keyId: number) => Buffer,
): Promise<void> {
  const { replica } = requests;
  await prepare(replica, rows);
  const unfenced = rows.filter(({ state }) => state === "decrypt-only").map(({ id }) => id);
  await requireNothingLeft(replica, unfenced);
  for (const id of unfenced) await fenceNow(requests, requests.stepOf(requestOf(id), "fence"), id);
  await requireNothingLeft(
    replica,
    rows.map(({ id }) => id),
  );
}

function destroy(requests: KeyRequests, request: Buffer, keyId: KeyRow["id"]): Promise<Applied> {
  return requests.entry({
    stamp: requests.stamp(request),
    make: (stamp) => proposeChange({ kind: "retire", keyId }, stamp),
  });
}

/** @throws KEY_IN_USE. */
async function requireNothingLeft(replica: KeyFiles, keyIds: readonly number[]): Promise<void> {
  if (keyIds.length === 0) return;
  const find = async () =>
    (await evidenceOf(replica, keyIds)).surfaces.filter(({ count }) => count > 0);
  let left = await find();
  if (left.length === 1 && left[0].surface === "linked file") {
    await replica.backup?.releaseLinks();
    await replica.redisReplicas?.abortSnapshot();
    left = await find();
  }
  if (left.length === 0) {
    await requireUnusedByMembers(replica, keyIds);
    return;
  }
  const places = left.map(({ surface, count, bytes, files }) => {
    const named = files.length === 0 ? "" : ` in ${files.slice(0, 3).join(", ")}`;
    return `${count} ${surface}${count === 1 ? "" : "s"} of ${bytes} bytes${named}`;
  });
  throw new StrongroomError("KEY_IN_USE", `${describeKeys(keyIds)}: ${places.join("; ")}`);
}

/**
 * Completes an interrupted purge by removing the wrapped copies of retired keys from older files.
 */
export async function purgeRetiredKeys(replica: KeyFiles): Promise<void> {
  const { control, store } = replica;
  const retired = [...control.keys.values()].filter((row) => row.state === "retired");
  if (retired.length === 0) return;
  await replica.flusher.flush();
  const holding = retired.filter((row) => {
    const name = { table: controlTables.keyring, key: keyringKey(row.id) };
    return store.compactor.olderControls([name]).length > 0;
  });
  if (holding.length > 0)
    await purgeWrappedKeys(
      clearing(replica),
      holding.map((row) => row.id),
    );
}

export function clearing(replica: KeyFiles): ClearingDeps {
  const { scheduler } = replica.node;
  const { store, log } = replica;
  const flush = async (): Promise<void> => {
    await replica.flusher.flush();
    // A shared log keeps any entries that another node has not flushed yet.
    if (!replica.logClearing.follows()) await flushMembers(replica);
  };
  return { store, log, scheduler, flush, ...replica.logClearing };
}
