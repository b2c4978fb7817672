/**
 * Puts the work outside of log entries under the watchdog. Hazard: a member already runs jobs while
 * it joins, and a node with a full disk serves reads, so this must not wait for the end of startup.
 * @module
 */
import { expectedResidentBytes } from "../base/memory-budget.ts";
import type { NodeContext } from "../replica/node-context.ts";

/** CPU time after which such work is considered stuck. It equals several work budgets. */
const turnCpuMsMax = 60_000;

/**
 * Call before the first job or client runs. Further calls are harmless.
 * @returns a function that lifts the time limit, because reopening a large store may take longer.
 */
export function watchWork({ watchdog, activityFile, settings }: NodeContext): () => void {
  activityFile.open(watchdog, () => expectedResidentBytes(settings));
  watchdog?.limitTurns(turnCpuMsMax);
  return () => watchdog?.limitTurns(Number.POSITIVE_INFINITY);
}
