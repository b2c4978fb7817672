/**
 * Keeps a node that has joined an existing group from imposing its own credentials. Hazard: a new
 * machine often has a placeholder for `requirepass` or an old ACL file, which would lock out all
 * applications or bring back deleted users. The node counts as joining until it has started once
 * without a password that the group does not know.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import { waitUntil } from "../base/wait-until.ts";
import type { Logger } from "../cli/serve/logger.ts";
import type { Settings } from "../cli/settings/resolve.ts";
import type { StrongroomNode } from "../node/open.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { joiningPath } from "../replica/api/data-directory.ts";
import { withKnownUsers } from "./known-users.ts";

/** The founder of a new group may still be storing its settings. */
const founderWait = { pollMs: 50, deadlineMs: 10_000 };

/**
 * For a joining node whose settings require a login, which it must not silently go without.
 * @throws JOIN_GROUP_OPEN if the group lets anyone in.
 */
export async function requireClosedGroup(node: StrongroomNode, setting: string): Promise<void> {
  const isClosed = (): boolean => !node.engine.users.isOpen;
  if (!(await waitUntil({ scheduler: systemScheduler }, founderWait, isClosed)))
    throw new StrongroomError("JOIN_GROUP_OPEN", setting);
}

/** Call before the ACL file and `requirepass` are applied. @throws JOIN_GROUP_OPEN. */
export async function beginJoining(
  node: StrongroomNode,
  settings: Settings,
  given: { readonly requirepass?: string; readonly passwordDigest?: string },
  logger: Logger,
): Promise<void> {
  if (node.cluster === null || new NodeDisk().status(joiningPath(settings["data-dir"])) === null)
    return;
  node.engine.users.isJoining = true;
  if (given.requirepass || given.passwordDigest)
    await withKnownUsers(node, logger, () => requireClosedGroup(node, "requirepass"));
}

/** Call afterwards. From the next start on, a changed setting is taken to be deliberate. */
export function endJoining(node: StrongroomNode, { "data-dir": dataDir }: Settings): void {
  const { isJoining, isKnown, hasForeignPassword, hasNotedFile } = node.engine.users;
  if (!isJoining || !isKnown || hasForeignPassword || !hasNotedFile) return;
  const disk = new NodeDisk();
  disk.unlink(joiningPath(dataDir));
  disk.syncDirectory(dataDir);
}
