/**
 * The steps of key operations that concern the backup. Hazard: the backup outlives the node's own
 * files. It must not lose its last KEK, and it keeps a retired key alive until it is pruned.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import type { Applied, Pruned } from "../replica/api/key-api.ts";
import type { Replica } from "../replica/replica.ts";
import type { KeyFiles } from "./key-files.ts";

/** True if the database has written a backup, but this node does not know its destination. */
export function hasUnknownBackup({ backup, databases, machine }: KeyFiles): boolean {
  // A node without a destination has read the rows at its start, so they are in memory.
  if (backup !== null || (machine.midEntry && databases.backup.knownSize === 0)) return false;
  return (databases.backup.all.get("timeline") ?? "new") !== "new";
}

/**
 * Must be called before a KEK is removed from the keyring.
 * @param by - The KEK that replaces it.
 * @throws BACKUP_NEEDS_KEK.
 */
export async function requireBackupOpens(replica: Replica, kekId: string, by?: KekProvider) {
  const { backup, control, node } = replica;
  if (hasUnknownBackup(replica))
    throw new StrongroomError(
      "BACKUP_NEEDS_KEK",
      "this node is running without the --backup that was used before",
    );
  if (backup === null || by?.id === kekId) return;
  const wrappedKeys = control.active("storage")?.wrappedKeys ?? [];
  const stays = ({ id }: KekProvider): boolean =>
    id !== kekId && id !== by?.id && wrappedKeys.some((wrap) => wrap.kekId === id);
  // The next keyring change must not fail because a spare KEK is down.
  const healthy = new Set(node.kekSet.known().flatMap(({ id, healthy }) => (healthy ? id : [])));
  const others = node.kekSet.keks.filter((kek) => stays(kek) && healthy.has(kek.id));
  try {
    await backup.prepareRemoval(kekId, by === undefined ? others : [by, ...others]);
  } catch (error) {
    if (!isStrongroomError(error) || /^(NODE_|BACKUP_NEEDS_KEK)/.test(error.code)) throw error;
    throw new StrongroomError("BACKUP_NEEDS_KEK", error.message, { cause: error });
  }
}

/**
 * Must be called after the KEKs have changed. After a failure, the node keeps retrying in the
 * background and raises an alarm.
 * @param gone - The id of a KEK whose old wrapped keys must be gone when the call resolves.
 * @throws CLEARING_INCOMPLETE, only if `gone` is given.
 */
export async function rewrapBackup({ backup }: Replica, gone?: string): Promise<void> {
  try {
    await backup?.followKeyring(gone);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    if (gone !== undefined)
      throw new StrongroomError("CLEARING_INCOMPLETE", `in the backup: ${error.message}`);
  }
}

/** KeyOperations.pruneBackup. */
export async function pruneBackup(replica: Replica, beforeMs: number): Promise<Applied & Pruned> {
  if (replica.backup === null) throw new StrongroomError("BACKUP_NOT_CONFIGURED");
  const pruned = await replica.backup.prune(beforeMs);
  return { ...pruned, appliedIndex: replica.machine.appliedIndex, changed: true };
}
