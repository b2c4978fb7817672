/**
 * Knows whether clients of this node reach a leader. Health checks, ROLE, metrics and `cluster
 * doctor` all use it. Hazard: a node that is cut off hears of no new leader, so its last view of
 * etcd proves nothing. A leader needs a valid renewal, and a follower needs an answer of such a
 * leader.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Clock } from "../base/ports.ts";
import type { LeaderReach } from "../replica/api/cluster-role.ts";
import type { Peers } from "../replica/api/peers.ts";
import { statusCall } from "../replica/status.ts";
import type { ClusterLog, Member } from "../storage/log/cluster-log.ts";

/** A failover takes less time, so it does not make the other nodes unready. */
const silenceMsMax = 5000;
/** Pause between two questions to the leader, after an answer and without one. */
const pausesMs = { reached: 1000, failed: 200 } as const;

export interface LeaderContactDeps {
  readonly log: ClusterLog;
  readonly peers: Peers;
  readonly clock: Clock;
  /** True while this node leads and accepts writes. */
  readonly serves: () => boolean;
}

export class LeaderContact implements LeaderReach {
  private readonly deps: LeaderContactDeps;
  private reachedMs = Number.NEGATIVE_INFINITY;
  /** The incarnation whose answer this node waits for. */
  private asked: string | null = null;
  private askAtMs = 0;

  constructor(deps: LeaderContactDeps) {
    this.deps = deps;
  }

  get isLeader(): boolean {
    return this.deps.serves() && this.deps.log.isRenewed;
  }

  get loss(): StrongroomError | null {
    if (this.isLeader || this.deps.clock.monotonicMs() - this.reachedMs < silenceMsMax) return null;
    return new StrongroomError("CLUSTER_CUT_OFF", this.cause());
  }

  private cause(): string {
    const { space, isRenewed, leader, self } = this.deps.log;
    if (space.isFull) return "etcd is full";
    if (!isRenewed) return "etcd does not answer this node, or has no quorum";
    if (leader?.alive !== true) return "no node leads";
    if (leader.incarnation === self.incarnation) return "this node cannot append to the log";
    return `node ${leader.nodeId} does not answer as the leader at ${leader.peerAddress}`;
  }

  /** This node has just been served by a leader, or is one. */
  reached(): void {
    this.reachedMs = this.deps.clock.monotonicMs();
  }

  /** Call it a few times per second. */
  tick(): void {
    const { log, clock } = this.deps;
    if (this.isLeader) this.reached();
    else if (clock.monotonicMs() >= this.askAtMs) {
      const { leader, self } = log;
      if (leader?.alive !== true || leader.nodeId === self.nodeId) return;
      if (leader.incarnation !== this.asked) void this.ask(leader);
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
