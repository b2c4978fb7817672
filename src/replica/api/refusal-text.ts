/**
 * The error reply for a write that was refused, or whose batch has failed.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";

/** CLUSTERDOWN makes cluster clients look for the new leader and try again. */
export function refusalText(error: unknown): string {
  if (isStrongroomError(error, "NODE_NOT_LEADER", "CLUSTER_NO_LEADER"))
    return `CLUSTERDOWN ${error.message}; the command was not executed, try again`;
  const text = error instanceof StrongroomError ? error.message : "[NODE_HALTED] a bug";
  return `ERR ${text}`;
}
