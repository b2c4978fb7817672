/**
 * Flushes all deletions to the store. Hazard: the store considers a record live until a flush has
 * replaced it. The compactor would copy such a record to a new key, and the deleted data would
 * outlast the retirement of the old key.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import type { Flusher } from "./flusher.ts";
import type { PageReclaimer } from "./page-reclaimer.ts";

interface DeletionDeps {
  readonly node: { readonly scheduler: Scheduler };
  readonly machine: StateMachine;
  readonly flusher: Flusher;
  readonly reclaimer: PageReclaimer;
  readonly state: { readonly isStopping: boolean };
}

const pauseMs = 10;

/**
 * Resolves when nothing that was deleted or overwritten before the call is live in the store, or
 * when the replica stops.
 * @throws flush errors.
 */
export async function flushDeletions(replica: DeletionDeps): Promise<void> {
  const { node, machine, flusher, reclaimer } = replica;
  const { dropped } = machine.databases.resident;
  // The flush finds the collections that a write has replaced without reading them.
  await flusher.flush();
  const goal = dropped.finishedCount + dropped.waiting;
  while (dropped.finishedCount < goal && !replica.state.isStopping) {
    if (flusher.backpressure || machine.midEntry) await flusher.flush();
    else reclaimer.step();
    await node.scheduler.delay(pauseMs);
  }
  await flusher.flush();
}
