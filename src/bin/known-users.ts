/**
 * Postpones the startup steps that compare the settings with the stored users, on a node that has
 * halted before it knew them. Hazard: beside an empty or old store, an unchanged ACL file looks
 * new, and a database without a password is not recognized.
 * @module
 */
import { type Logger, loggableFields } from "../cli/serve/logger.ts";
import type { StrongroomNode } from "../node/open.ts";

/** Runs `step` now, or else in the background. Its error ends the start, or stops the node. */
export async function withKnownUsers(
  { engine }: StrongroomNode,
  logger: Logger,
  step: () => Promise<void>,
): Promise<void> {
  if (engine.users.isKnown) return step();
  void engine.users.becomesKnown.then(step).catch((error) => {
    logger.error(loggableFields(error), "the settings conflict with the users, so the node stops");
    return engine.shutdown();
  });
}
