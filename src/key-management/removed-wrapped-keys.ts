/**
 * Removes old copies of wrapped keys. After a KEK is removed, the keyring no longer holds the keys
 * that it wrapped, but older control records and log entries still do. Hazard: anyone with the data
 * and the removed KEK, which may have leaked, could unwrap every key from such a copy. See
 * docs/operations/keks.md.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { waitUntil } from "../base/wait-until.ts";
import { removedWrap } from "../control/events.ts";
import type { ControlEvent } from "../control/history.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { purgeLog, purgeOlderRows } from "../replica/keystate/purge.ts";
import { definePeerCall, longCallMsMax } from "../replica/peers/peer-call.ts";
import { errorAtNode } from "../replica/peers/peers.ts";
import type { Replica } from "../replica/replica.ts";
import { requireAllRunning } from "./members.ts";
import { clearing } from "./retirement.ts";

/** A node that applies no entry for this long is not about to catch up. */
const stallMsMax = 5000;

/**
 * Removes the copies from every file. After an interruption, the next start or the same request
 * completes the work.
 * @throws the same errors as `purgeWrappedKeys`.
 */
export async function purgeRemovedWrappedKeys(replica: Replica): Promise<void> {
  const taken = keysWithRemovedWrappedKeys(replica);
  if (taken.size === 0) return;
  await replica.flusher.flush();
  const { store, log, cluster, control } = replica;
  const holding = [...taken].filter(([id, event]) => {
    const name = { table: controlTables.keyring, key: keyringKey(id) };
    return event.index >= log.first || store.compactor.olderControls([name]).length > 0;
  });
  if (holding.length === 0) return;
  // A needless purge of the log can leave a gap in the backup. A single node may have the entries
  // in recycled files, but the older rows of an inactive key can also come from its rotation.
  const mayBeInLog = ([id, event]: [number, ControlEvent]): boolean =>
    event.index >= log.first || (cluster === null && control.keys.get(id)?.state === "active");
  if (holding.some(mayBeInLog)) await purgeLog(clearing(replica));
  const keyIds = holding.map(([id]) => id);
  await purgeOlderRows(store, keyIds);
}

/** Resolves once no file of the node depends on a KEK that was removed up to this entry. */
export const confirmRemovalCall = definePeerCall(
  "confirm-kek-removal",
  { idempotent: true, timeoutMs: longCallMsMax },
  async (replica: Replica, keyringIndex: number): Promise<void> => {
    const { node, state, machine, store } = replica;
    const policy = { pollMs: 50, deadlineMs: stallMsMax, progress: () => machine.appliedIndex };
    const hasApplied = (): boolean => state.isServing && machine.appliedIndex >= keyringIndex;
    if (!(await waitUntil(node, policy, hasApplied)))
      throw new StrongroomError("CLEARING_INCOMPLETE", `it has not applied entry ${keyringIndex}`);
    await purgeRemovedWrappedKeys(replica);
    await store.removed();
  },
);

/**
 * Call after a KEK was removed. Hazard: the operator destroys the KEK once the command succeeds,
 * but a node that has missed the change cannot start without it.
 * @throws KEK_REMOVAL_INCOMPLETE.
 */
export async function requireRemovalAtMembers(replica: Replica): Promise<void> {
  const { node, cluster, control } = replica;
  if (cluster === null) return;
  try {
    await requireAllRunning(replica);
    await node.peers.atEveryNode(confirmRemovalCall, control.keyringIndex, (error, member) => {
      throw errorAtNode(error, (member ?? cluster.self).nodeId);
    });
  } catch (cause) {
    if (!isStrongroomError(cause)) throw cause;
    throw new StrongroomError("KEK_REMOVAL_INCOMPLETE", cause.message, { cause });
  }
}

/** The last rewrap that has removed a wrapped copy, for each key that is not retired. */
function keysWithRemovedWrappedKeys({ control }: Replica): ReadonlyMap<number, ControlEvent> {
  const taken = new Map<number, ControlEvent>();
  for (const event of control.history.events.values()) {
    if (event.kind === "retire") taken.delete(event.keyId);
    else if (event.kind === "rewrap" && removedWrap(event.detail)) taken.set(event.keyId, event);
  }
  return taken;
}
