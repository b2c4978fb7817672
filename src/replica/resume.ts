/**
 * Positions a newly opened replica at the last commit of its store.
 * @module
 */
import type { Replica } from "./replica.ts";

/** Continues after the last entry in the store. */
export function resumeAtStore({ machine, databases, store, control }: Replica): void {
  const { durable } = store;
  machine.appliedIndex = durable.appliedIndex;
  control.logDigest = durable.logDigest;
  for (let id = 1; id < databases.nextId; id++)
    if (!databases.isLive(id) && store.recordsOf(id) > 0) store.dropKeyspace(id);
}
