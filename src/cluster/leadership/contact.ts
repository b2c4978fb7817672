/**
 * Tracks whether this node's clients can reach a leader. Health checks, ROLE, metrics and `cluster
 * doctor` all report this state. Hazard: a partitioned node never hears of a new leader, so the
 * leader that it last saw in etcd may have been replaced long ago. To count as connected, a leader
 * needs a valid lease, and a follower needs a reply from a leader with a valid lease.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { RunningTime } from "../../base/running-time.ts";
import type { LeaderReach } from "../../replica/api/cluster-role.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import { statusCall } from "../../replica/status.ts";
import { type ClusterLog, hasCandidate, type Member } from "../../storage/log/cluster-log.ts";

/**
 * A node reports that it is cut off after this long without contact with a leader. A normal
 * failover takes less time, so it does not fail the nodes' readiness checks.
 */
const silenceMsMax = 5000;
/**
 * The delay between a node reporting that it cannot reach a leader and disconnecting the clients
 * that wait for events. A node that was merely blocked by a long request needs this time to renew
 * its lease or probe the leader.
 */
const graceMs = 1000;
/** How long a follower waits before probing the leader again, after a success and a failure. */
const pausesMs = { reached: 1000, failed: 200 } as const;

export interface LeaderContactDeps {
  readonly log: ClusterLog;
  readonly peers: Peers;
  readonly clock: Clock;
  /** True if this node is the leader and has registered as the log's writer. */
  readonly isRegisteredLeader: () => boolean;
}

export class LeaderContact implements LeaderReach {
  /** True after too long without contact with a leader. See `ClusterView.isCutOff`. */
  isCutOff = false;
  private readonly deps: LeaderContactDeps;
  private readonly runningTime: RunningTime;
  /**
   * When the node last had contact with a leader, on a clock that excludes pauses of the process.
   */
  private inContactMs = 0;
  private reachedMs = Number.NEGATIVE_INFINITY;
  /** The id of the leader process that this node has probed, while the reply is outstanding. */
  private asked: string | null = null;
  private askAtMs = 0;

  constructor(deps: LeaderContactDeps) {
    this.deps = deps;
    this.runningTime = new RunningTime(deps.clock);
  }

  get isConfirmedLeader(): boolean {
    return this.deps.isRegisteredLeader() && this.deps.log.isRenewed;
  }

  get loss(): StrongroomError | null {
    if (this.isConfirmedLeader || this.deps.clock.monotonicMs() - this.reachedMs < silenceMsMax)
      return null;
    return new StrongroomError("CLUSTER_CUT_OFF", this.cause());
  }

  private cause(): string {
    const { space, isRenewed, renewalFailure, leader, self } = this.deps.log;
    if (space.isFull) return "etcd is full";
    const reason = renewalFailure ? ` (${renewalFailure})` : "";
    if (!isRenewed) return `etcd is not responding to this node, or has no quorum${reason}`;
    if (leader?.alive !== true)
      return hasCandidate(this.deps.log)
        ? "there is no leader"
        : "there is no leader, because all running nodes have replica-priority 0";
    if (leader.incarnation === self.incarnation) return "this node cannot append to the log";
    return `node ${leader.nodeId} is not responding as the leader at ${leader.peerAddress}`;
  }

  /** Records that this node has just reached a leader, or is the leader. */
  reached(): void {
    this.reachedMs = this.deps.clock.monotonicMs();
  }

  /**
   * Probes the leader when that is due, and updates `isCutOff`. Call it a few times per second.
   * @returns true if `isCutOff` has changed.
   */
  tick(): boolean {
    this.probe();
    const nowMs = this.runningTime.read();
    if (this.loss === null || this.deps.log.space.isFull) this.inContactMs = nowMs;
    const wasCutOff = this.isCutOff;
    this.isCutOff = nowMs - this.inContactMs >= graceMs;
    return this.isCutOff !== wasCutOff;
  }

  private probe(): void {
    const { log, clock } = this.deps;
    if (this.isConfirmedLeader) this.reached();
    else if (clock.monotonicMs() >= this.askAtMs) {
      const { leader, self } = log;
      if (leader?.alive !== true || leader.nodeId === self.nodeId) return;
      if (leader.incarnation !== this.asked) void this.ask(leader);
      // A leader that is busy with a long request cannot answer the probe, but still counts as
      // reachable, because no other node could serve the clients either.
      else if (leader.isBusy && this.loss === null) this.reached();
    }
  }

  private async ask(leader: Member): Promise<void> {
    const { peers, clock } = this.deps;
    this.asked = leader.incarnation;
    const status = await peers.atNode(leader, statusCall).catch(() => null);
    const leads = status?.cluster?.role === "leader";
    if (leads) this.reached();
    if (this.asked !== leader.incarnation) return;
    this.asked = null;
    this.askAtMs = clock.monotonicMs() + (leads ? pausesMs.reached : pausesMs.failed);
  }
}
