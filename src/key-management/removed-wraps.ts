/**
 * Removes old copies of wraps. After a KEK is removed, the keyring no longer holds its wraps, but
 * older control records and log entries still do. Hazard: somebody with the data and the removed
 * KEK, which may have leaked, could open every key with such a copy. docs/operations/keks.md.
 * @module
 */
import { removedWrap } from "../control/events.ts";
import type { ControlEvent } from "../control/history.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { purgeWraps } from "../replica/keystate/purge.ts";
import type { Replica } from "../replica/replica.ts";
import { clearing } from "./retirement.ts";

/**
 * Removes the copies from every file. After an interruption, the next start or the same request
 * completes the work.
 * @throws as `purgeWraps`.
 */
export async function purgeRemovedWraps(replica: Replica): Promise<void> {
  const taken = keysWithRemovedWraps(replica);
  if (taken.size === 0) return;
  await replica.flusher.flush();
  const { store, log } = replica;
  const holding = [...taken].filter(([id, event]) => {
    const name = { table: controlTables.keyring, key: keyringKey(id) };
    return event.index >= log.first || store.compactor.olderControls([name]).length > 0;
  });
  if (holding.length > 0)
    await purgeWraps(
      clearing(replica),
      holding.map(([id]) => id),
    );
}

/** Keys whose latest events are rewraps, at least one of which removed a wrap. */
function keysWithRemovedWraps({ control }: Replica): ReadonlyMap<number, ControlEvent> {
  const taken = new Map<number, ControlEvent>();
  for (const event of control.history.events.values()) {
    if (event.kind !== "rewrap") taken.delete(event.keyId);
    else if (removedWrap(event.detail)) taken.set(event.keyId, event);
  }
  return taken;
}
