/**
 * Keeps the wrapped copies of a timeline's backup keys in sync with the keyring. Hazard: deleting a
 * writer epoch's last working wrapped key loses that epoch and every base backup that needs it. A
 * wrapped key is therefore deleted only after another copy has been unwrapped to the same key.
 * @module
 */

import { equalBytes } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import type { Kek } from "../../control/deks.ts";
import { namesKek } from "../../control/events.ts";
import type { ControlState } from "../../control/state.ts";
import { backupKeyBinding, encodeKeyObject, type KeyObject } from "../../formats/backup/key.ts";
import { objectIdBytes, objectName, type TimelineName } from "../../formats/backup/names.ts";
import type { TimelinePlace } from "../../formats/backup/place.ts";
import { forAll } from "../for-all.ts";
import { timelinesWithKeys } from "../read/listing.ts";
import { isCorruption, lacksKek } from "../read/source.ts";
import {
  keysOf,
  type Reader,
  type StoredKey,
  unwrapWith,
  withWriterEpoch,
} from "./writer-epochs.ts";

type WriterEpochPlace = TimelinePlace & { readonly writerEpoch: number };

const kekIdsOf = (keys: readonly KeyObject[]): string[] => keys.map(({ wrap }) => wrap.kekId);

/**
 * The KEKs for backup keys, which are those that wrap the active storage and log keys. A backup key
 * gives access to these keys, so a KEK that a rotation has excluded must not wrap it.
 */
export function keksOfKeyring<T extends Kek>(control: ControlState, keks: readonly T[]): T[] {
  const wrappedKeys = (purpose: "storage" | "log") => (kek: T) =>
    control.active(purpose)?.wrappedKeys.some(({ kekId }) => kekId === kek.id) === true;
  const ofStore = keks.filter(wrappedKeys("storage"));
  const ofBoth = ofStore.filter(wrappedKeys("log"));
  return ofBoth.length > 0 ? ofBoth : ofStore;
}

/** True for a KEK that used to wrap data keys but no longer does. */
export function wasRemoved({ keys, history }: ControlState, kekId: string): boolean {
  if (
    [...keys.values()].some(({ wrappedKeys }) => wrappedKeys.some((wrap) => wrap.kekId === kekId))
  )
    return false;
  return [...history.events.values()].some(({ detail }) => namesKek(detail, kekId));
}

/** Creates a key object, and checks that it can be unwrapped. @throws KEK_*, KEY_WRAP_DAMAGED. */
export async function wrapKey(place: WriterEpochPlace, key: Buffer, kek: Kek, random: Random) {
  const { database, group, timeline, writerEpoch } = place;
  const bytes = await kek.wrap(key, backupKeyBinding(database, writerEpoch));
  const object = { database, group, timeline, writerEpoch, wrap: { kekId: kek.id, bytes } };
  if (!(await opens(kek, object, key)))
    throw new StrongroomError("KEY_WRAP_DAMAGED", `a new backup key, kek ${kek.id}`);
  const id = random.public(objectIdBytes).toString("hex");
  return { name: objectName(place, "keys", { writerEpoch, id }), bytes: encodeKeyObject(object) };
}

async function opens(kek: Kek, object: KeyObject, key: Buffer): Promise<boolean> {
  const opened = await unwrapWith(kek, object);
  const isSame = opened !== null && equalBytes(opened, key);
  opened?.fill(0);
  return isSame;
}

interface WrappedKeyChange {
  /** The KEKs that must wrap each backup key. */
  readonly keks: readonly Kek[];
  /**
   * True for a KEK whose current wrapped keys are deleted. If it is in `keks`, it creates new ones.
   */
  readonly isRemoved: (kekId: string) => boolean;
  /** True to unwrap the existing copies for `keks` instead of trusting their names. */
  readonly verifies: boolean;
}

/**
 * Adds and deletes key objects. Safe to retry after a failure.
 * @throws DESTINATION_*, KEK_*, BACKUP_OBJECT_DAMAGED; KEY_LAST_WRAP.
 */
export async function changeWrappedKeys(
  reader: Reader,
  random: Random,
  place: TimelineName,
  { keks, isRemoved, verifies }: WrappedKeyChange,
): Promise<void> {
  const { objects, signal } = reader;
  const obsolete: StoredKey[] = [];
  await forAll((await keysOf(reader, place)).values(), async (keys) => {
    const removed = keys.filter(({ wrap }) => isRemoved(wrap.kekId));
    const kept = keys.filter((key) => !removed.includes(key));
    const isComplete = keks.every(({ id }) => kekIdsOf(kept).includes(id));
    if (isComplete && removed.length === 0 && !verifies) return;
    if (keks.length === 0) throw new StrongroomError("KEY_LAST_WRAP", "a backup key");
    const hasWriterEpoch = await withWriterEpoch(reader, keys, async (_, key) => {
      for (const kek of keks) {
        if (await anyOpens(kek, kept, key)) continue;
        const { name, bytes } = await wrapKey(keys[0], key, kek, random);
        await objects.create(name, bytes, { signal });
      }
      return true;
    });
    // The writer epoch may still be uploading. If not, its keys are useless, and pruning deletes
    // them.
    if (hasWriterEpoch !== null) obsolete.push(...removed);
  });
  // Deletions come last, so that all new copies exist even if the destination denies them.
  await forAll(obsolete, ({ name }) => objects.delete(name, { signal }));
}

async function anyOpens(kek: Kek, keys: readonly StoredKey[], key: Buffer): Promise<boolean> {
  for (const object of keys) if (await opens(kek, object, key)) return true;
  return false;
}

/**
 * A node changes only its own timeline.
 * @param remaining - The ids of the remaining KEKs.
 * @throws BACKUP_NEEDS_KEK if another timeline has a writer epoch that only the KEK `removedId` can
 *   open.
 */
export async function requireOthersOpen(
  reader: Reader,
  own: TimelineName,
  removedId: string,
  remaining: readonly string[],
): Promise<void> {
  for (const other of await timelinesWithKeys(reader, own.group)) {
    if (other.timeline === own.timeline) continue;
    for (const keys of (await keysOf(reader, other)).values()) {
      const kekIds = kekIdsOf(keys);
      if (!kekIds.includes(removedId) || remaining.some((id) => kekIds.includes(id))) continue;
      const hasWriterEpoch = await withWriterEpoch(reader, keys, () => true).catch((error) => {
        if (!isCorruption(error) && !lacksKek(error)) throw error;
        return true;
      });
      if (hasWriterEpoch === null) continue;
      const detail = `timeline ${other.timeline} can only be opened with ${removedId}`;
      throw new StrongroomError("BACKUP_NEEDS_KEK", detail);
    }
  }
}
