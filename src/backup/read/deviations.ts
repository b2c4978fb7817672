/**
 * The ways in which a restore or an export can differ from what was asked for. Hazard: a script
 * sees only the exit status, so a warning is not enough. Each deviation ends the command, unless
 * the operator has accepted it with `--accept`.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

/**
 * `unknown-erasures`: records that may list an erasure cannot be read, so erased keys may return.
 * `older-state`: the result lacks writes from before the requested time.
 * `no-queues`: an export leaves out the SQS queues.
 */
export const deviations = ["unknown-erasures", "older-state", "no-queues"] as const;
export type Deviation = (typeof deviations)[number];

export interface Tolerance {
  /** Default: none. */
  readonly accepted?: readonly Deviation[] | undefined;
  /** Tells the operator something that does not stop the work. */
  warn(text: string): void;
}

/** Warns of an accepted deviation. @throws RESTORE_DIFFERS for any other. */
export function deviate(source: Tolerance, kind: Deviation, text: string): void {
  if (source.accepted?.includes(kind)) source.warn(text);
  else throw new StrongroomError("RESTORE_DIFFERS", `${text}; to go on, add --accept ${kind}`);
}
