/**
 * Tells the application about problems in the background, which `serve` would log or exit for. They
 * become process warnings, and a fatal one closes the database. None may end the application.
 * @module
 */
import { type AlarmListener, alarmTable } from "../base/alarm.ts";
import type { StrongroomError } from "../base/errors.ts";
import { isFatal } from "../node/fatal.ts";
import type { NodeDeps } from "../node/open.ts";

/** The reason why the database must close, with the event that announces it. */
export interface Ending {
  readonly event: "locked" | "failed";
  readonly error: StrongroomError;
}

/** @returns the node's callbacks, and a promise of the first reason to close it. */
export function watchFailures(): {
  deps: Pick<NodeDeps, "alarm" | "revoked" | "crashed">;
  ending: Promise<Ending>;
} {
  const { promise: ending, resolve } = Promise.withResolvers<Ending>();
  const crashed = (error: StrongroomError): void => resolve({ event: "failed", error });
  const revoked = (error: StrongroomError): void => resolve({ event: "locked", error });
  const alarm: AlarmListener = (event, detail, error) => {
    const { severity, message, remedy } = alarmTable[event];
    if (severity !== "info")
      process.emitWarning(`Strongroom: ${message}: ${detail} [${event}]`, {
        code: "STRONGROOM_ALARM",
        detail: remedy,
      });
    if (isFatal(event, error)) crashed(error);
  };
  return { deps: { alarm, revoked, crashed }, ending };
}
