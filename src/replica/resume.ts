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
  for (const id of store.keyspaces()) if (!databases.isLive(id)) store.dropKeyspace(id);
}
