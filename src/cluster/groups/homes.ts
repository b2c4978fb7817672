/**
 * Fences a group's log before the group moves to another etcd, or before its hash slots are given
 * to another group. Fencing, which the code calls *closing* the log, leaves a mark in etcd that
 * prevents any node from becoming the leader of that log again.
 *
 * The mark must go into the etcd that holds the group's current log (its *home*). Hazard: an etcd
 * that the group has left, or that holds a restored copy, also has authentic keys of the group, but
 * fencing the log there would not stop the running group. See
 * docs/design/groups.md#the-directory-etcd.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { historiesDiffer, type KeyringFileDocument } from "../../control/document.ts";
import { type Position, positionAt } from "../../control/positions.ts";
import { entryHeaderIn } from "../../formats/codec/log-entry.ts";
import type { GroupRemoval } from "../../replica/api/peer-api.ts";
import type {
  ClosingReason,
  GroupDirectory,
  GroupHome,
} from "../../storage/log/cluster-directory.ts";
import { replaces } from "./directory-guard.ts";

function mismatch(detail: string): never {
  throw new StrongroomError("HOME_MISMATCH", detail);
}

/**
 * Checks that an etcd holds a group's current log, rather than a log that the group has left behind
 * or that belongs to a restored copy.
 * @param found - The group's identity and wrapped keys (its keyring document) as stored in that
 *   etcd, or null if they failed authentication.
 * @param known - Authenticated versions of the same document from other sources, such as this node.
 * @throws HOME_MISMATCH.
 */
export function requireCurrentHome(
  found: KeyringFileDocument | null,
  known: readonly KeyringFileDocument[],
): void {
  if (found === null) mismatch("its keyring document is outdated or is not that of the group");
  for (const other of known) {
    if (historiesDiffer(found.historyId, other.historyId) && !replaces(found, other))
      mismatch("it has another copy of the group");
    if (found.generation < other.generation) mismatch("the group has been recovered elsewhere");
  }
}

/**
 * Fences a group's log in the given etcd, so that no node can become the group's leader there and
 * accept writes again.
 * @param check - Receives the group's identity and wrapped keys as stored in that etcd, and throws
 *   unless they prove that the etcd holds the group's current log. See
 *   `ClusterMembership.checkHome`.
 * @throws HOME_MISMATCH, RECOVERY_GROUP_REMOVED, and the errors of `GroupHome`.
 */
export async function closeHome(
  home: GroupHome,
  check: (document: Buffer) => Promise<unknown>,
  reason: ClosingReason,
): Promise<void> {
  const { document, closedFor } = await home.inspect();
  if (document === null) mismatch("it has no keyring document of the group");
  if (closedFor === "removal" && reason === "move")
    throw new StrongroomError("RECOVERY_GROUP_REMOVED");
  if (closedFor === "move" && reason === "removal") mismatch("the group has moved away from there");
  await check(document);
  await home.close(document, reason);
}

/**
 * Returns the position of the last entry in a group's log, after `closeHome` has stopped all writes
 * to that log.
 * @throws the errors of `GroupHome`.
 */
export async function endOfHome(home: GroupHome): Promise<Position> {
  const last = await home.lastEntry();
  if (last === null) return positionAt(0, 0n);
  return positionAt(last.index, entryHeaderIn(last.entry)?.session ?? 0n);
}

/**
 * Ensures that a group which the operator has declared lost can never elect a leader or be
 * recovered, so that its hash slots can safely be given to another group.
 * @throws GROUP_HOME_UNKNOWN, HOME_IN_USE, DIRECTORY_UNREACHABLE, LOG_UNREACHABLE.
 */
export async function fenceGroup(
  directory: GroupDirectory,
  group: number,
  check: (document: Buffer) => Promise<unknown>,
  home: GroupRemoval["home"],
): Promise<void> {
  const unknown = new StrongroomError("GROUP_HOME_UNKNOWN", `group ${group}`);
  // The operator has said that the group's log is in another etcd, so do not look for it in this
  // node's etcd. If compromised, this node's etcd could falsely claim to hold that log.
  if (home === "named") throw unknown;
  try {
    await closeHome(directory.sharedHome(group), check, "removal");
  } catch (error) {
    if (!isStrongroomError(error, "HOME_MISMATCH")) throw error;
    if (home !== "closed") throw unknown;
  }
  await directory.markRemoved(group);
}
