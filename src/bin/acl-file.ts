/**
 * Applies the file of `--aclfile` at a start, if it has changed since it was last loaded or saved.
 * An unchanged file has no effect, so a restart keeps the changes of ACL SETUSER. Hazard: the node
 * may be unable to write now. Nobody can log in until the rules of the file hold.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { type Logger, loggableFields } from "../cli/serve/logger.ts";
import type { StrongroomNode } from "../node/open.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { type AclFile, parseFile } from "../servers/redis/acl-file.ts";

const retryMs = 200;
/** The start waits for so many attempts. Later ones run in the background. */
const attemptsAwaited = 25;

/** @throws ACL_FILE_UNUSABLE if the file cannot be read or has an error. */
export async function loadAclFile(node: StrongroomNode, file: AclFile, logger: Logger) {
  const { users } = node.engine;
  const text = await file.read();
  const found = parseFile(file.path, text, users.options, users.host.sha256);
  if (found.errors.length > 0)
    throw new StrongroomError("ACL_FILE_UNUSABLE", found.errors.slice(0, 10).join(" "));
  // An operator has created an empty file for ACL SAVE.
  if (found.users.size === 0 && !users.knowsFile) return;
  if (!users.lockUntilLoaded(text)) return;
  const { cluster } = node;
  let failure: unknown = null;
  const attempt = async (count: number): Promise<void> => {
    for (let n = 0; n < count && users.isLocked; n++) {
      const atLeader = cluster?.leads === false ? cluster.changeUsers.bind(cluster) : undefined;
      await users.load(found.users, text, atLeader).catch((error) => {
        failure = error;
      });
      if (users.isLocked) await systemScheduler.delay(retryMs);
    }
    if (!users.isLocked) logger.info({ users: found.users.size }, "loaded the changed ACL file");
  };
  await attempt(attemptsAwaited);
  if (!users.isLocked) return;
  logger.error(
    failure === null ? {} : loggableFields(failure),
    "the node cannot store the users of the changed ACL file; it refuses all clients until it can",
  );
  void attempt(Number.POSITIVE_INFINITY);
}
