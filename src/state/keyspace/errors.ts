/**
 * An error that is the reply of a command. It is part of the protocol, not a fault, and is not
 * logged.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

export class CommandError extends Error {
  override readonly name = "CommandError";

  /**
   * @param text - The complete error reply, such as "ERR syntax error". Never contains user data.
   */
  constructor(text: string) {
    // Clients may cause many errors. Capturing the stack would take most of the time, and it is
    // never read.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(text);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

export const wrongType = (): CommandError =>
  new CommandError("WRONGTYPE Operation against a key holding the wrong kind of value");

/** The JSON commands of Redis reply with this instead of WRONGTYPE. */
export const notADocument = (): CommandError =>
  new CommandError("Existing key has wrong Redis type");

/** The reply for a command that needs a higher feature level. */
export function levelTooLow(command: string): CommandError {
  return new CommandError(`ERR ${new StrongroomError("FEATURE_LEVEL_TOO_LOW", command).explain()}`);
}

/** The reply to a read that depends on a deadline before `Execution.horizonMs`. */
export function overdue(horizonMs: number): CommandError {
  const code = horizonMs === Infinity ? "EXPIRY_TIME_UNKNOWN" : "EXPIRY_UNDECIDED";
  return new CommandError(`TRYAGAIN ${new StrongroomError(code).explain()}`);
}
