/**
 * Recognizes bugs in the program that appear while an entry is applied: errors that are neither
 * coded errors nor system errors. Hazard: the message of such an error may quote user data, so only
 * its type and its source location are reported.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { placeOf } from "../../platform/process/stack.ts";

/** True if the error cannot have an external cause. */
export function isDefect(error: unknown): boolean {
  return !isStrongroomError(error) && !isSystemError(error);
}

/**
 * The error with which a group halts.
 * @param atEntry - True if an entry could not be applied.
 */
export function haltOf(cause: unknown, atEntry: boolean): StrongroomError {
  if (cause instanceof StrongroomError) return cause;
  if (isSystemError(cause)) return new StrongroomError("NODE_HALTED", cause.code, { cause });
  const code = atEntry ? "NODE_APPLY_DEFECT" : "NODE_HALTED";
  return new StrongroomError(code, `a bug: ${placeOf(cause)}`, { cause });
}
