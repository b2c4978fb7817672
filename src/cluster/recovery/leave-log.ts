/**
 * The steps of a running node that cannot follow the log any more. Hazard: the node opens its group
 * again afterwards, and forgets what is only in memory. After a loss of etcd, that is the only copy
 * of the last seconds of writes. So the node flushes first.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import type { Replica } from "../../replica/replica.ts";
import { matchLog, reportLoss } from "./log-match.ts";

/** Pause between two flushes on a full disk. */
const retryMs = 1000;

/** True for a halt after which the node opens its group again, and compares it with the log. */
export function isDeparture(error: unknown): boolean {
  const codes = ["NODE_LEFT_BEHIND", "NODE_RESYNC_NEEDED", "LOG_LOST", "LOG_REPLACED"] as const;
  return isStrongroomError(error, ...codes);
}

/**
 * Saves the state of this node, if the error means that the log does not continue it.
 * @param error - Has ended the application of entries.
 * @param stopping - True once the node stops.
 * @returns the reason for the halt of the group.
 */
export async function leaveLog(
  replica: Replica,
  error: Error,
  stopping: () => boolean,
): Promise<Error> {
  const { cluster: log, node, state } = replica;
  assert(log !== null && node.cluster !== null);
  if (state.haltedBy !== null) return error;
  if (isStrongroomError(error, "LOG_TRUNCATED")) {
    await flush(replica).catch(() => {});
    return new StrongroomError("NODE_LEFT_BEHIND");
  }
  const reason = await reasonOf(replica, error);
  if (reason === null) return error;
  replica.role.leave(reason);
  log.wait(true);
  // After a failure, the node reports the loss while it waits.
  void reportLoss(replica, node.cluster.root.recovery).catch(() => {});
  // The flusher raises its own alarm. Any error but a full disk halts the group.
  await retry(node, { backoff: retryMs, retryIf: () => true }, async () => {
    if (!stopping() && state.haltedBy === null) await flush(replica);
  });
  return reason;
}

async function reasonOf(replica: Replica, error: Error): Promise<StrongroomError | null> {
  if (isStrongroomError(error, "LOG_LOST", "LOG_REPLACED")) return error;
  if (!isStrongroomError(error, "LOG_HISTORY_BROKEN")) return null;
  const logMatch = await matchLog(replica).catch(() => null);
  return logMatch === "fork" ? new StrongroomError("LOG_REPLACED", error.detail) : null;
}

/** A node whose store is not registered cannot flush. It has acknowledged no write. */
async function flush(replica: Replica): Promise<void> {
  const { storageKeys, machine, store, flusher, entryGuard } = replica;
  const isCertain = !machine.midEntry && entryGuard.omittedFrom === 0;
  const isDue = machine.appliedIndex > store.durable.appliedIndex;
  if (isDue && storageKeys.mayWrite && isCertain) await flusher.flush();
}
