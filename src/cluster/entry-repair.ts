/**
 * Ends the halt of a member that has failed at a log entry, as soon as another node has applied or
 * dropped that entry. The member opens its group again, and `EntryGuard` decides what follows.
 * @module
 */
import type { Replica } from "../replica/replica.ts";

const pollMs = 500;

export class EntryRepair {
  private readonly replica: Replica;
  private isBusy = false;
  private nextMs = 0;

  constructor(replica: Replica) {
    this.replica = replica;
  }

  /** Call it a few times per second, once the node has joined or has started halted. */
  async tick(): Promise<void> {
    const { replica } = this;
    const { applier, entryGuard, node } = replica;
    const { remedy } = entryGuard;
    if (remedy === null || applier.haltedBy === null || this.isBusy) return;
    if (node.clock.monotonicMs() < this.nextMs) return;
    this.isBusy = true;
    const mayHeal = remedy !== "peer" || (await replica.peerHasApplied(applier.haltedAt));
    if (mayHeal && replica.phase === "serving" && !node.stopping()) return replica.reopen();
    this.nextMs = node.clock.monotonicMs() + pollMs;
    this.isBusy = false;
  }
}
