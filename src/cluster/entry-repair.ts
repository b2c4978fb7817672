/**
 * Recovers a member that has halted at a log entry. The member reopens its group, and `EntryGuard`
 * decides whether to drop the entry, follow a verdict, copy the leader's data or try again. Between
 * attempts the member stays halted, so that an operator can skip the entry.
 * @module
 */
import { leaderHasApplied } from "../replica/api/ask-positions.ts";
import type { Replica } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";

const pollMs = 500;
/** If no leader has passed the entry within this time, the member retries it. */
const haltMsMax = 30_000;

export class EntryRepair {
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private isStarted = false;

  constructor(replica: Replica, log: ClusterLog) {
    this.replica = replica;
    this.log = log;
  }

  /** Call a few times per second once the node has joined, or has started in the halted state. */
  tick(): void {
    const { state, entryGuard } = this.replica;
    if (entryGuard.remedy === null || state.haltedBy === null || this.isStarted) return;
    this.isStarted = true;
    void this.run();
  }

  private async run(): Promise<void> {
    const { replica, log } = this;
    const { applier, entryGuard, node } = replica;
    const endMs = node.clock.monotonicMs() + (entryGuard.remedy === "peer" ? haltMsMax : 0);
    const isOver = (): boolean => !replica.state.isServing || node.stopping();
    while (!isOver() && !log.isLost && node.clock.monotonicMs() < endMs) {
      if (await leaderHasApplied(replica, applier.haltedAt)) break;
      await node.scheduler.delay(pollMs);
    }
    if (!isOver()) await replica.clusterRole.reopen();
  }
}
