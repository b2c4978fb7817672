/**
 * Retires a key: fence it, prove that it is unused, destroy it. After the retire entry every wrap
 * of the key is removed from sidecar, control records and log, its rows leave the registry, and the
 * key is zeroed in memory. The entry cannot be undone, so all remaining data is counted before it.
 * If the node stops before old files are purged, the next start completes the purge.
 * docs/operations.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { proposeChange } from "../control/start.ts";
import type { KeyRow } from "../control/state.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { evidenceOf } from "../replica/keystate/key-usage.ts";
import { type ClearingDeps, purgeLog, purgeWraps } from "../replica/keystate/purge.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import { flushMembers, needUnusedByMembers } from "./members.ts";
import { doneBefore, type KeyOperation } from "./operation.ts";

/** Long, because the operation copies old segments and empties the log. */
const retireMsMax = 600_000;

/** KeyOperations.fence. No later entry and no new incarnation may use the key. */
export function fence(work: KeyOperation, request: RequestId, keyId: number): Promise<Applied> {
  return work.mutate(request, doneBefore("fence", keyId), (id) => {
    checkRetirable(work.runtime, keyId);
    return fenceNow(work, id, keyId);
  });
}

function fenceNow(work: KeyOperation, request: Buffer, keyId: number): Promise<Applied> {
  return work.entry({
    stamp: work.stamp(request),
    make: (stamp) => proposeChange({ kind: "fence", keyId: keyId as KeyRow["id"] }, stamp),
  });
}

/**
 * KeyOperations.retire.
 * @throws CONTROL_KEY_UNKNOWN, CONTROL_KEY_ACTIVE; KEY_IN_USE with the data that is left under the
 *   key; CLEARING_INCOMPLETE: the key is retired, and the repeated request purges the rest.
 */
export async function retire(
  work: KeyOperation,
  request: RequestId,
  keyId: number,
): Promise<Applied> {
  const { runtime } = work;
  const applied = await work.mutate(
    request,
    doneBefore("retire", keyId),
    async (id) => {
      const row = checkRetirable(runtime, keyId);
      if (row.state !== "retired") await prepare(work, id, row);
      const retired = await work.entry({
        stamp: work.stamp(id),
        make: (stamp) => proposeChange({ kind: "retire", keyId: row.id }, stamp),
        accepted: () => runtime.deps.session.dropOpeners(),
      });
      await purgeWraps(clearing(runtime), [keyId]);
      return retired;
    },
    retireMsMax,
  );
  if (!applied.changed) await work.exclusive(() => purgeRetiredKeys(runtime), retireMsMax);
  return applied;
}

function checkRetirable({ deps: { state } }: GroupRuntime, keyId: number): KeyRow {
  const row = state.keys.get(keyId);
  if (row === undefined) throw new StrongroomError("CONTROL_KEY_UNKNOWN", `key ${keyId}`);
  if (row.state === "active") throw new StrongroomError("CONTROL_KEY_ACTIVE", `key ${keyId}`);
  return row;
}

/** Flushes and purges the log, checks that nothing is left under the key, and fences it. */
async function prepare(work: KeyOperation, request: Buffer, row: KeyRow): Promise<void> {
  const { runtime } = work;
  if (row.activated === 0 && row.state === "decrypt-only")
    throw new StrongroomError("KEY_IN_USE", `key ${row.id} belongs to a running rotation`);
  await runtime.flusher.flush();
  if (row.purpose === "log") await purgeLog(clearing(runtime));
  await needNothingLeft(runtime, row.id);
  if (row.state === "fenced") return;
  await fenceNow(work, work.stepOf(request, "fence"), row.id);
  await needNothingLeft(runtime, row.id);
}

/** @throws KEY_IN_USE. */
async function needNothingLeft(runtime: GroupRuntime, keyId: number): Promise<void> {
  const { deps } = runtime;
  const left = (await evidenceOf(deps, keyId)).surfaces.filter(({ count }) => count > 0);
  if (left.length === 0) {
    await needUnusedByMembers(runtime, keyId);
    return;
  }
  const told = left.map(({ surface, count, bytes, files }) => {
    const named = files.length === 0 ? "" : ` in ${files.slice(0, 3).join(", ")}`;
    return `${count} ${surface}${count === 1 ? "" : "s"} of ${bytes} bytes${named}`;
  });
  throw new StrongroomError("KEY_IN_USE", `key ${keyId}: ${told.join("; ")}`);
}

/** Completes an interrupted purge: removes wraps of retired keys from older files. */
export async function purgeRetiredKeys(runtime: GroupRuntime): Promise<void> {
  const { state, store } = runtime.deps;
  const retired = [...state.keys.values()].filter((row) => row.state === "retired");
  if (retired.length === 0) return;
  await runtime.flusher.flush();
  const holding = retired.filter((row) => {
    const name = { table: controlTables.keyring, key: keyringKey(row.id) };
    return store.compactor.olderControls([name]).length > 0;
  });
  if (holding.length > 0)
    await purgeWraps(
      clearing(runtime),
      holding.map((row) => row.id),
    );
}

export function clearing(runtime: GroupRuntime): ClearingDeps {
  const { scheduler } = runtime.node;
  const { store, log } = runtime.deps;
  const flush = async (): Promise<void> => {
    await runtime.flusher.flush();
    // A shared log keeps the entries that another node does not have in its store.
    await flushMembers(runtime);
  };
  return { store, log, scheduler, flush, ...runtime.logClearing };
}
