/**
 * Ends the halt of a member that has failed at a log entry. The member opens its group again, and
 * `EntryGuard` decides what follows: it drops the entry, follows a verdict, copies the leader's
 * data, or tries again. In between it stays halted, so that an operator can skip the entry.
 * @module
 */
import { leaderHasApplied } from "../replica/api/ask-positions.ts";
import type { Replica } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";

const pollMs = 500;
/** If no leader has got past the entry by then, the member tries it again. */
const haltMsMax = 30_000;

export class EntryRepair {
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private isStarted = false;

  constructor(replica: Replica, log: ClusterLog) {
    this.replica = replica;
    this.log = log;
  }

  /** Call it a few times per second, once the node has joined or has started halted. */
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
