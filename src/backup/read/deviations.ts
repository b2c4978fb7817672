/**
 * The ways in which a restore or an export can differ from what was requested. Hazard: a script
 * sees only the exit status, so a warning is not enough. Every deviation aborts the command, unless
 * the operator has accepted it with `--accept`.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

/**
 * `unknown-erasures` means that records which may list an erasure are unreadable, so erased keys
 * may come back. `older-state` means that writes from before the requested time are missing.
 * `no-queues` means that an export omits the SQS queues. The rest concern the promotion of a
 * standby: `evictions` means that this machine is too small for the keys of a cache, `live-primary`
 * that the original database is still running, `no-backup` that the backup cannot be read, so that
 * nothing else can be checked, and `clock` that this machine's clock may be ahead.
 */
export const deviations = [
  "unknown-erasures",
  "older-state",
  "no-queues",
  "evictions",
  "live-primary",
  "no-backup",
  "clock",
] as const;
export type Deviation = (typeof deviations)[number];

export interface Tolerance {
  /** Default: none. */
  readonly accepted?: readonly Deviation[] | undefined;
  /** Warns the operator without stopping the work. */
  warn(text: string): void;
}

/** Warns about an accepted deviation. @throws RESTORE_DIFFERS if it was not accepted. */
export function deviate(source: Tolerance, kind: Deviation, text: string): void {
  if (source.accepted?.includes(kind)) source.warn(text);
  else throw new StrongroomError("RESTORE_DIFFERS", `${text}; to continue, add --accept ${kind}`);
}
