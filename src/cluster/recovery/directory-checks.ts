/**
 * Before a group is created or recovered, checks what is recorded about it in the directory etcd,
 * in which all groups of a cluster find each other. Hazard: the group may already exist, or even be
 * running, with its log in another etcd, and its hash slots would then have two owners. Most of
 * what these checks read is not authenticated, which is acceptable because a forgery can only delay
 * the creation or recovery. See docs/design/groups.md#the-directory-etcd.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { RecoveryRequest } from "../../replica/api/recovery-api.ts";
import type { DirectoryCondition, GroupDirectory } from "../../storage/log/cluster-directory.ts";
import { type Rival, rivalDescriptions } from "../groups/directory-guard.ts";

/**
 * A node's heartbeat is copied from its group's etcd to the etcd that all groups share, where it
 * may appear up to this much later.
 */
const copyDelayMs = 2500;

/** The reason why empty nodes must not create this group, or null if they may. */
export async function foundingObstacle(directory: GroupDirectory): Promise<string | null> {
  let listed: DirectoryCondition;
  try {
    listed = await directory.inspect();
  } catch (error) {
    if (!isStrongroomError(error, "DIRECTORY_UNREACHABLE")) throw error;
    return error.message;
  }
  const [running] = listed.foreignMembers;
  if (running !== undefined)
    return (
      `the directory etcd shows node ${running.nodeId} of this group in another etcd: ` +
      "check --etcd"
    );
  if (listed.document === null && !listed.isRemoved)
    return listed.isBesideStandalone ? new StrongroomError("SLOTS_STANDALONE").explain() : null;
  return (
    `the directory etcd already has a group with this number (${listed.documentKey}): ` +
    "check --etcd, or give a new group a new --group"
  );
}

/** What the etcd that all groups share records about a group that is about to be recovered. */
export interface Listing extends DirectoryCondition {
  readonly rival: Rival | null;
}

/** What a node that runs a recovery has found in the etcd that holds its group's log (`--etcd`). */
interface HomeFacts {
  /**
   * True if the group's etcd has no log, or has a log from before the group's last recovery as
   * recorded in the etcd that all groups share.
   */
  readonly lacksLog: boolean;
  /**
   * False if the group's etcd is outdated, because this node has since been through a recovery in
   * another etcd.
   */
  readonly isCurrent: boolean;
  /**
   * True if the group's etcd is also the one that all groups share, and holds the log of another
   * copy of the database, which the operator has closed to writes.
   */
  readonly hasClosedCopy: boolean;
}

/**
 * Refuses to recover a group that has been removed or moved, or whose number belongs to other data.
 * These checks run before the recovery stops the group's writes.
 * @throws RECOVERY_OTHER_DATABASE, RECOVERY_GROUP_EXISTS, RECOVERY_GROUP_REMOVED,
 *   RECOVERY_GROUP_MOVED, RECOVERY_HOME_CHANGED.
 */
export function requireOwnGroup(listing: Listing, request: RecoveryRequest, home: HomeFacts): void {
  const { rival, documentKey } = listing;
  if (listing.isRemoved) throw new StrongroomError("RECOVERY_GROUP_REMOVED");
  if (rival?.kind === "other-database")
    throw new StrongroomError("RECOVERY_OTHER_DATABASE", `${documentKey} in the directory etcd`);
  if (rival?.kind === "other-copy" && !request.replacesGroup && !home.hasClosedCopy)
    throw groupExists(listing, rival);
  if (listing.hasMoved && home.isCurrent && !request.cancelsMove)
    throw new StrongroomError("RECOVERY_GROUP_MOVED");
  if (listing.hasOtherHome && home.lacksLog && request.oldHomeEnd === undefined)
    throw new StrongroomError("RECOVERY_HOME_CHANGED");
}

/**
 * Detects a forgotten `--directory-etcd` when one of several groups moves to a new etcd. Without
 * that flag, the node looks for the other groups in the new etcd, which resembles an etcd that has
 * lost all its data. The difference is that after a real loss, the other groups would have
 * reappeared there while the recovery was waiting for leases to expire.
 * @throws RECOVERY_DIRECTORY_EMPTY.
 */
export function requireKnownCluster(listing: Listing, request: RecoveryRequest): void {
  if (listing.isBlank && request.oldHomeEnd === undefined)
    throw new StrongroomError("RECOVERY_DIRECTORY_EMPTY");
}

/**
 * Refuses a recovery from outdated data: the etcd that all groups share shows that the group has
 * been recovered more recently, by nodes that are not taking part now.
 * @param generation - The highest count of past recoveries that the participating nodes or the
 *   group's own etcd know of.
 * @throws RECOVERY_GROUP_EXISTS.
 */
export function requireLatest(listing: Listing, request: RecoveryRequest, generation: number) {
  const { rival } = listing;
  if (rival?.kind !== "recovered" || request.replacesGroup) return;
  if (rival.document.generation > generation) throw groupExists(listing, rival);
}

function groupExists({ documentKey }: Listing, { kind }: Rival): StrongroomError {
  const detail = `${documentKey} belongs to ${rivalDescriptions[kind]}`;
  return new StrongroomError("RECOVERY_GROUP_EXISTS", detail);
}

/**
 * Checks that no node of this group is still running in another etcd.
 * @param beganMs - When the recovery began. A node whose heartbeats ended before then causes no
 *   error.
 * @returns false while it is uncertain whether a node is running in another etcd.
 * @throws RECOVERY_GROUP_RUNNING.
 */
export function areOthersSilent({ foreignMembers }: Listing, beganMs: number): boolean {
  const running = foreignMembers.filter(({ renewedMs }) => renewedMs > beganMs + copyDelayMs);
  if (running.length === 0) return foreignMembers.length === 0;
  const names = running.map(({ nodeId }) => nodeId);
  throw new StrongroomError("RECOVERY_GROUP_RUNNING", names.join(", "));
}
