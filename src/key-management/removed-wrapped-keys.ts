/**
 * Removes old copies of wrapped keys. After a KEK is removed, the keyring no longer holds the keys
 * that it wrapped, but older control records and log entries still do. Hazard: anyone with the data
 * and the removed KEK, which may have leaked, could unwrap every key from such a copy. See
 * docs/operations/keks.md.
 * @module
 */
import { removedWrap } from "../control/events.ts";
import type { ControlEvent } from "../control/history.ts";
import { controlTables, keyringKey } from "../control/records.ts";
import { purgeWrappedKeys } from "../replica/keystate/purge.ts";
import type { Replica } from "../replica/replica.ts";
import { clearing } from "./retirement.ts";

/**
 * Removes the copies from every file. After an interruption, the next start or the same request
 * completes the work.
 * @throws the same errors as `purgeWrappedKeys`.
 */
export async function purgeRemovedWrappedKeys(replica: Replica): Promise<void> {
  const taken = keysWithRemovedWrappedKeys(replica);
  if (taken.size === 0) return;
  await replica.flusher.flush();
  const { store, log } = replica;
  const holding = [...taken].filter(([id, event]) => {
    const name = { table: controlTables.keyring, key: keyringKey(id) };
    return event.index >= log.first || store.compactor.olderControls([name]).length > 0;
  });
  if (holding.length > 0)
    await purgeWrappedKeys(
      clearing(replica),
      holding.map(([id]) => id),
    );
}

/** Keys whose latest events are rewraps, at least one of which removed a wrapped key. */
function keysWithRemovedWrappedKeys({ control }: Replica): ReadonlyMap<number, ControlEvent> {
  const taken = new Map<number, ControlEvent>();
  for (const event of control.history.events.values()) {
    if (event.kind !== "rewrap") taken.delete(event.keyId);
    else if (removedWrap(event.detail)) taken.set(event.keyId, event);
  }
  return taken;
}
