/**
 * Applies the `--aclfile` at startup if it has changed since it was last loaded or saved. An
 * unchanged file has no effect, so a restart preserves changes made by ACL SETUSER or by a newer
 * file on another node. Hazard: the node may be unable to write at that moment. All logins are
 * refused until the file's rules are in effect.
 * @module
 */

import type { Audit } from "../audit/event.ts";
import { StrongroomError } from "../base/errors.ts";
import { retry } from "../base/retry.ts";
import { withTimeout } from "../base/timeout.ts";
import { type Logger, loggableFields } from "../cli/serve/logger.ts";
import type { Settings } from "../cli/settings/resolve.ts";
import type { StrongroomNode } from "../node/open.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { type AclFile, parseFile } from "../servers/redis/acl-file.ts";
import { subjectOfChange } from "../servers/redis/audit.ts";
import { storedPasswords } from "../servers/redis/config/options.ts";
import { defaultName } from "../state/acl/directory.ts";
import { requireClosedGroup } from "./joining.ts";
import { withKnownUsers } from "./known-users.ts";

interface Logs {
  readonly logger: Logger;
  readonly audit: Audit;
}

const retryMs = 200;
/** Startup waits this long. Later attempts run in the background. */
const waitMsMax = 5000;

/**
 * Applies the ACL file, or the `user` lines of the configuration file in the same way.
 * @throws ACL_FILE_UNUSABLE if the file cannot be read or has an error. CONFIG_INVALID if the
 *   configuration relies on passwords that are not stored in the database.
 */
export async function loadUsers(
  node: StrongroomNode,
  { file }: Settings,
  aclFile: AclFile | undefined,
  logs: Logs,
): Promise<void> {
  const { options } = node.engine.users;
  options.openChannels = file.parameters.get("acl-pubsub-default") === "allchannels";
  const path = aclFile?.path ?? `the user lines of ${file.name}`;
  const text = aclFile === undefined ? file.users : await aclFile.read();
  await withKnownUsers(node, logs.logger, async () => {
    if (aclFile !== undefined || text !== "") await load(node, path, text, logs);
    requireStoredPassword(node, file);
  });
}

function requireStoredPassword(node: StrongroomNode, file: Settings["file"]): void {
  if (file.passwordDigest === storedPasswords && node.engine.users.isOpen)
    throw new StrongroomError(
      "CONFIG_INVALID",
      `${file.name}: \`requirepass-digest stored\` expects passwords in the data, but this ` +
        "database would let anyone in. Replace the line with `requirepass`, or remove it",
    );
}

async function load(node: StrongroomNode, path: string, text: string, { logger, audit }: Logs) {
  const { users } = node.engine;
  const found = parseFile(path, text, users.options, users.host.sha256);
  if (found.errors.length > 0)
    throw new StrongroomError("ACL_FILE_UNUSABLE", found.errors.slice(0, 10).join(" "));
  const { cluster } = node;
  users.fileOwner = cluster?.self.nodeId ?? null;
  // An operator has created an empty file for ACL SAVE.
  const isPlaceholder = found.users.size === 0 && !users.knowsFile;
  const wanted = found.users.get(defaultName);
  if (users.isJoining && wanted !== undefined && !(wanted.enabled && wanted.nopass))
    await requireClosedGroup(node, path);
  if (users.isJoining && !isPlaceholder && users.isNewFile(text))
    logger.warn(
      {},
      "this node is new, so it keeps the group's users instead of loading its own; if its users " +
        "are the right ones, run ACL LOAD or ACL SETUSER on the leader",
    );
  const isChanged = !isPlaceholder && !users.isJoining && users.lockUntilLoaded(text);
  let failure: unknown = null;
  const onRetry = (error: Error): void => {
    failure = error;
  };
  const policy = { backoff: retryMs, retryIf: () => true, onRetry };
  const storing = retry({ scheduler: systemScheduler }, policy, async () => {
    const atLeader = cluster?.leads === false ? cluster.changeUsers.bind(cluster) : undefined;
    const changes = users.isLocked ? await users.load(found.users, text, atLeader) : [];
    for (const change of changes)
      audit.note({ event: "node", what: "load-users", ...subjectOfChange(change) });
    if (users.isLocked) throw new StrongroomError("PEER_BEHIND", "the users are not applied yet");
    await users.noteFile(text, atLeader);
    if (isChanged) logger.info({ users: found.users.size }, "loaded the changed ACL file");
  });
  await withTimeout(systemScheduler, waitMsMax, storing);
  if (users.isLocked)
    logger.error(
      failure === null ? {} : loggableFields(failure),
      "the node cannot store the users from the changed ACL file, and refuses all logins until " +
        "it can",
    );
}
