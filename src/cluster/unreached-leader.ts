/**
 * Makes a leader hand over if its followers cannot reach it, although etcd still renews its lease.
 * Every follower calls its leader once a second, so a leader that receives no call at all is cut
 * off from all of them. Hazard: if no node is reachable, each new leader would hand over again.
 * See docs/decisions/0412-unreachable-leader.md.
 * @module
 */
import { parseError, StrongroomError } from "../base/errors.ts";
import type { Clock, Scheduler } from "../base/ports.ts";
import { exponentialBackoff } from "../base/retry.ts";
import { RunningTime } from "../base/running-time.ts";
import type { NodeStatus } from "../replica/api/api.ts";
import { obstacleToWrites } from "../replica/api/handover.ts";
import type { Peers } from "../replica/api/peers.ts";
import { statusCall } from "../replica/status.ts";
import { type ClusterLog, liveOthers, type Member, mayLead } from "../storage/log/cluster-log.ts";
import { inTime } from "./doctor/examination.ts";
import { silenceMsMax } from "./leader-contact.ts";

const statusMsMax = 2000;
/** A node that lags further behind would take too long to take over. */
export const behindEntriesMax = 50;
/** A follower that has died still appears alive for less than this many failure timeouts. */
const livenessTimeouts = 1.5;
/** The pause after this node's nth handover since it last received a call as the leader. */
const pausesMs = {
  named: exponentialBackoff(10_000, 600_000),
  /** Without a reply from any follower, nothing suggests that the next leader will do better. */
  blind: exponentialBackoff(600_000, 86_400_000),
} as const;

interface UnreachedLeaderDeps {
  readonly log: ClusterLog;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** True while this node leads with a valid lease. */
  readonly leads: () => boolean;
  /** Reports the reason, and resigns. @param successor - An incarnation. */
  readonly handOver: (reason: StrongroomError, successor?: string) => Promise<void>;
}

export class UnreachedLeader {
  private readonly deps: UnreachedLeaderDeps;
  private readonly time: RunningTime;
  /** The value of `Peers.received` at the last tick. */
  private received = 0;
  /** The running time since which this node has led followers without receiving a call. */
  private sinceMs = 0;
  /** The successor that the last check found. It may have been about to make its first call. */
  private candidate: string | null = null;
  private handovers = 0;
  private handedOverMs = 0;

  constructor(deps: UnreachedLeaderDeps) {
    this.deps = deps;
    this.time = new RunningTime(deps.clock);
  }

  /** The members that should be calling this node. */
  private get followers(): Member[] {
    const { log } = this.deps;
    return liveOthers(log).filter(({ nodeId, isBusy }) => nodeId !== log.self.nodeId && !isBusy);
  }

  /** Call a few times per second. */
  tick(): void {
    const { peers, leads } = this.deps;
    const nowMs = this.time.read();
    const isCalled = peers.received !== this.received;
    this.received = peers.received;
    if (isCalled && leads()) this.handovers = 0;
    if (!isCalled && leads() && this.followers.length > 0) return;
    this.sinceMs = nowMs;
    this.candidate = null;
  }

  private get silentMs(): number {
    return this.time.read() - this.sinceMs;
  }

  get isSuspected(): boolean {
    return this.silentMs >= silenceMsMax;
  }

  private mayHandOver(kind: keyof typeof pausesMs): boolean {
    const passedMs = this.deps.clock.monotonicMs() - this.handedOverMs;
    return this.handovers === 0 || passedMs >= pausesMs[kind](this.handovers);
  }

  /** Asks the followers, whose replies use this node's own connections, and may hand over. */
  async check(): Promise<void> {
    const { log, peers, scheduler } = this.deps;
    const { followers, candidate } = this;
    const indexMin = log.last - behindEntriesMax;
    const ask = async (member: Member) => {
      const status = await inTime(() => peers.atNode(member, statusCall), scheduler, statusMsMax);
      return status instanceof Error ? [] : [{ member, status }];
    };
    const replies = (await Promise.all(followers.map(ask))).flat();
    this.tick();
    if (!this.isSuspected) return;
    const fit = replies.filter(
      ({ member, status }) => mayLead(member) && couldLead(status, indexMin),
    );
    const best = fit.find(({ status }) => status.rebuildsSearch !== true) ?? fit.at(0);
    this.candidate = best?.member.incarnation ?? null;
    if (best !== undefined && this.candidate === candidate && this.mayHandOver("named"))
      return this.handOver(`node ${best.member.nodeId} takes over`, best.member.incarnation);
    // A node answers only once it has opened its store. A single follower may be the one at fault.
    const opened = followers.filter(({ index }) => index !== undefined);
    const isCertain = this.silentMs >= silenceMsMax + livenessTimeouts * log.failureTimeoutMs;
    const mayHelp = opened.length > 1 && opened.some(mayLead);
    if (replies.length === 0 && mayHelp && isCertain && this.mayHandOver("blind"))
      await this.handOver("this node cannot reach them either");
  }

  private handOver(detail: string, successor?: string): Promise<void> {
    const { clock, log, handOver } = this.deps;
    this.handovers++;
    this.handedOverMs = clock.monotonicMs();
    const where = `at ${log.self.peerAddress}; ${detail}`;
    return handOver(new StrongroomError("CLUSTER_LEADER_UNREACHABLE", where), successor);
  }
}

/** A node cannot finish joining without a leader, so it counts as soon as it has caught up. */
function couldLead(status: NodeStatus, indexMin: number): boolean {
  const { state, appliedIndex, cluster } = status;
  const hasJoined = parseError(cluster?.cutOff ?? "")?.code === "CLUSTER_CUT_OFF";
  const isFit = state === "serving" && obstacleToWrites(status) === undefined;
  return isFit && (hasJoined || appliedIndex >= indexMin);
}
