/**
 * What SAVE, BGSAVE and BGREWRITEAOF have in common. Hazard: their caller may go on to copy the
 * files that Redis has left behind, so they flush but then fail while such files exist.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { ServerContext } from "../../context.ts";

/** @throws CommandError while Redis's old files exist. */
export function requireNoOldFiles({ oldFiles }: ServerContext): void {
  const error = oldFiles?.failSave() ?? null;
  if (error !== null) throw new CommandError(`ERR ${error.explain()}`);
}

/** @throws CommandError while a checkpoint is running. */
export function requireNoCheckpoint(server: ServerContext): void {
  if (!server.engine.checkpointing) return;
  // A job would otherwise wait for that checkpoint, and then copy the files.
  requireNoOldFiles(server);
  throw new CommandError("ERR Background save already in progress");
}
