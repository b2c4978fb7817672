/**
 * Stores the `requirepass` given at startup with the data, so that the passwords it replaces never
 * work again. Hazard: the node may be unable to write at that moment. The new password then applies
 * only to this node, while retries continue in the background.
 * @module
 */
import { retry } from "../base/retry.ts";
import { withTimeout } from "../base/timeout.ts";
import { type Logger, loggableFields } from "../cli/serve/logger.ts";
import type { StrongroomNode } from "../node/open.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";

const retryMs = 200;
const waitMsMax = 3000;

/** Resolves when the password is stored, or after `waitMsMax` with a warning. */
export async function storePassword(node: StrongroomNode, logger: Logger): Promise<void> {
  const { cluster } = node;
  const { users } = node.engine;
  let failure: unknown = null;
  const onRetry = (error: Error): void => {
    failure = error;
  };
  const storing = retry(
    { scheduler: systemScheduler },
    { backoff: retryMs, retryIf: () => true, onRetry },
    async () => {
      await users.storeRequired(
        cluster?.leads === false ? cluster.changeUsers.bind(cluster) : undefined,
      );
      return true;
    },
  );
  const isStored = await withTimeout(systemScheduler, waitMsMax, storing);
  if (isStored !== true)
    logger.warn(
      failure === null ? {} : loggableFields(failure),
      "the node cannot store `requirepass` yet, and will keep trying; do not remove the setting",
    );
  if (users.hasForeignPassword)
    logger.warn(
      {},
      "`requirepass` has no effect, because it is not the password of the group that this node " +
        "has joined; the group's password still works, so correct the setting",
    );
  if (users.ignoresStartPassword)
    logger.warn(
      {},
      "`requirepass` has no effect, because the group has replaced that password; " +
        "update the setting, or use CONFIG SET requirepass",
    );
}
