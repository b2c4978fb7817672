/**
 * Fails the transaction of a client whose watches ended with a change of leader. Hazard: closing
 * the connection is not enough, because redis-py reports that as a change to a watched key.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Session, TableEntry } from "../context.ts";
import { unwatchAll } from "./session.ts";

const transactionCommands = new Set(["unwatch", "watch"]);

export const watchesLost = new StrongroomError("WATCH_INTERRUPTED").explain();

export function loseWatches(session: Session): void {
  unwatchAll(session);
  session.hasLostWatches = true;
}

/** True if the command must stay on this node, because the leader would run it without watches. */
export function needsLostWatches(session: Session, { name }: TableEntry): boolean {
  return session.hasLostWatches && (session.transaction !== null || transactionCommands.has(name));
}
