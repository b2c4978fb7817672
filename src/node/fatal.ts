/**
 * The alarms after which a node must be closed, whether `serve` or an application runs it.
 * @module
 */
import type { AlarmEvent } from "../base/alarm.ts";
import { isStrongroomError, type StrongroomError } from "../base/errors.ts";

/** After a failed write, the state of the disk is unknown. */
const failedWrites = ["LOG_WRITE_FAILED", "STORE_WRITE_FAILED", "STORE_TAIL_CHANGED"] as const;

export function isFatal(event: AlarmEvent, error: unknown): error is StrongroomError {
  if (event === "halted" && isStrongroomError(error, ...failedWrites)) return true;
  // The backup has shown that this data is outdated, so the next start is refused too.
  const outdated = event === "halted" ? "BACKUP_AHEAD" : "MACHINE_SUPERSEDED";
  return isStrongroomError(error, outdated, "BACKUP_OF_RECOVERY");
}
