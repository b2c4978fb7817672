/**
 * The parts of key operations that concern the backup. Hazard: the backup outlives the node's own
 * files. It must not lose its last KEK, and it keeps a retired key alive until it is pruned.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import type { Applied, Pruned } from "../replica/api/key-api.ts";
import type { Replica } from "../replica/replica.ts";

/** True if the database has written a backup, and this node does not know its destination. */
export function hasUnknownBackup({ backup, databases, machine }: Replica): boolean {
  if (backup !== null || machine.midEntry) return false;
  return (databases.backup.all.get("timeline") ?? "new") !== "new";
}

/**
 * Call it before a KEK leaves the keyring.
 * @param by - The KEK that takes its place.
 * @throws BACKUP_NEEDS_KEK.
 */
export async function requireBackupOpens(replica: Replica, kekId: string, by?: KekProvider) {
  const { backup, control, node } = replica;
  if (hasUnknownBackup(replica))
    throw new StrongroomError("BACKUP_NEEDS_KEK", "this node runs without the earlier --backup");
  if (backup === null || by?.id === kekId) return;
  const wrappedKeys = control.active("storage")?.wrappedKeys ?? [];
  const stays = ({ id }: KekProvider): boolean =>
    id !== kekId && id !== by?.id && wrappedKeys.some((wrap) => wrap.kekId === id);
  // The next change of the keyring must not fail because a spare KEK is down.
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
 * Call it after a change of KEKs. After a failure the node goes on with it, and raises an alarm.
 * @param gone - The id of the KEK whose old wrapped keys must be gone when the call resolves.
 * @throws CLEARING_INCOMPLETE, only with `gone`.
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
