/**
 * This process's liveness record in etcd, and its leader lease, during which it may serve reads.
 * There are two hazards. A delayed duplicate of a transaction must not resurrect a deleted liveness
 * record or set its clock back, so each renewal is conditional on the revision of the previous one.
 * A suspended machine must not serve stale data when it wakes up, so the lease expires on both the
 * monotonic clock and the wall clock.
 * @module
 */
import type { LogIndex } from "../../../../base/brand.ts";
import type { Clock, Random } from "../../../../base/ports.ts";
import type { GroupTime, IndexReport, LivenessKeys, LocalMember } from "../../cluster-log.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { type Operation, type RevisionComparison, writtenAt } from "../client/requests.ts";
import { type GroupKeys, waitsMark } from "../format/keys.ts";
import { encodeLiveness } from "../format/liveness.ts";

interface HeartbeatDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly clock: Clock;
  readonly random: Random;
  readonly self: LocalMember;
  readonly livenessKeys: LivenessKeys | null;
  readonly validMs: number;
}

/**
 * A clock that is ahead of the wall clock runs at this speed until the wall clock has caught up.
 * Otherwise each new leader would be further ahead.
 */
const catchUpSpeed = 15 / 16;
/** If this fraction of `validMs` passes without a renewal, etcd is considered interrupted. */
const interruptionShare = 0.5;
/**
 * After an interruption, the other nodes have this fraction of `validMs` to renew their liveness
 * records.
 */
const graceShare = 0.25;

/** The clock readings when a renewal was sent. */
interface SentRenewal {
  readonly monotonicMs: number;
  readonly wallMs: number;
  /** The time that the renewal published to the other nodes. */
  readonly clockMs: number;
}

const never: SentRenewal = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0, clockMs: 0 };

export class Heartbeat {
  /**
   * Random id of this liveness record. A node whose liveness record was deleted creates a new one.
   */
  incarnation = "";
  /** Revision that created the liveness record; 0 if there is none yet. */
  createRevision = 0;
  /** This node's store is durable up to this entry. */
  synced = 0 as LogIndex;
  /** True while this node is not following the log, in which case its store does not count. */
  waits = false;
  /** See `ClusterLog.reportIndex`. */
  index: (() => IndexReport) | null = null;
  /** See `LivenessRecord`. */
  etcdFreeBytes: number | undefined;
  /** Lower limit for the clock of this node when it took over, in milliseconds since 1970. */
  floorMs = 0;
  /** See `ClusterLog.continueClock`. */
  time: GroupTime | null = null;
  private hasStood = false;
  /** A reading of this node's clock, and the monotonic time at which it was taken. */
  private base = { clockMs: 0, monotonicMs: 0 };
  /** The last time used in a term from which this node is resigning. */
  private endMs = Number.POSITIVE_INFINITY;
  private readonly deps: HeartbeatDeps;
  /** Revision of the last renewal. */
  revision = 0;
  private sent = never;
  /** When etcd confirmed the last renewal, on the monotonic clock. */
  private confirmedMs = Number.NEGATIVE_INFINITY;
  /** When etcd confirmed the first renewal after the last interruption. */
  private resumedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: HeartbeatDeps) {
    this.deps = deps;
    this.reset();
  }

  /** True while no other node can have taken over from this one. */
  get isValid(): boolean {
    const { clock, validMs } = this.deps;
    const { monotonicMs, wallMs } = this.sent;
    return clock.monotonicMs() < monotonicMs + validMs && clock.nowMs() < wallMs + validMs;
  }

  /**
   * Milliseconds to wait before another node's silence counts. While etcd is not responding, all
   * nodes appear silent, which is no reason to replace the leader and disconnect its clients.
   */
  get graceMs(): number {
    const nowMs = this.deps.clock.monotonicMs();
    return Math.max(0, this.resumedAt(nowMs) + graceShare * this.deps.validMs - nowMs);
  }

  /** The end of the last interruption, or `nowMs` while it is ongoing. */
  private resumedAt(nowMs: number): number {
    const interrupted = nowMs - this.confirmedMs > interruptionShare * this.deps.validMs;
    return interrupted ? nowMs : this.resumedMs;
  }

  /**
   * The time that this node publishes, which never goes backwards. Hazard: the next leader starts
   * above it, so it must not follow the wall clock of a node that does not lead.
   */
  private get clockMs(): number {
    const { clock } = this.deps;
    // The group's time has its own speed, and may even be paused.
    if (this.time !== null) return Math.ceil(Math.max(this.time.leaderMs(), this.base.clockMs));
    const elapsedMs = clock.monotonicMs() - this.base.monotonicMs;
    const leastMs = this.base.clockMs + elapsedMs * catchUpSpeed;
    return Math.ceil(Math.max(this.hasStood ? clock.nowMs() : 0, leastMs));
  }

  /** Call before this node takes over. From then on, its clock is at least `floorMs`. */
  raiseClock(floorMs: number): void {
    this.hasStood = true;
    this.floorMs = Math.max(this.floorMs, floorMs);
    const clockMs = Math.max(this.clockMs, floorMs);
    this.base = { clockMs, monotonicMs: this.deps.clock.monotonicMs() };
    this.endMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Call before this node resigns. Until the next takeover, `ceilingMs` stays at the present
   * time, so that the next leader need not start ahead. Each renewal publishes at least that time.
   */
  endClock(): void {
    const endMs = Math.min(this.time?.leaderMs() || Infinity, this.ceilingMs);
    this.raiseClock(endMs);
    this.endMs = endMs;
  }

  /** Upper limit for a leader's clock. The next leader's clock starts no earlier than this. */
  get ceilingMs(): number {
    return Math.min(this.sent.clockMs + this.deps.validMs, this.endMs);
  }

  /** A comparison that succeeds if etcd still has the liveness record that this process created. */
  get exists(): RevisionComparison {
    const { incarnation, createRevision } = this;
    const key = this.deps.keys.liveness(incarnation);
    return { key, revision: "created", is: "equal", to: createRevision };
  }

  /**
   * Reads the clocks for a renewal. Call before the transaction with `put` is sent, and pass `sent`
   * to `renewed` if it succeeds.
   */
  prepare(): { sent: SentRenewal; put: Operation } {
    const { clock, keys, self, livenessKeys, validMs } = this.deps;
    const wallMs = clock.nowMs();
    const monotonicMs = clock.monotonicMs();
    const { clockMs } = this;
    this.base = { clockMs, monotonicMs };
    const sent = { monotonicMs, wallMs, clockMs };
    const key = keys.liveness(this.incarnation);
    const index = this.index?.();
    const vote = self.readVote?.() ?? { wallMs: Math.floor(wallMs) };
    const record = { ...self, validMs, clockMs, vote, index, etcdFreeBytes: this.etcdFreeBytes };
    const value = encodeLiveness(key, record, livenessKeys);
    return { sent, put: { kind: "put", key, value } };
  }

  renewed(sent: SentRenewal, revision: number): void {
    const nowMs = this.deps.clock.monotonicMs();
    this.resumedMs = this.resumedAt(nowMs);
    this.confirmedMs = nowMs;
    this.revision = revision;
    if (sent.monotonicMs > this.sent.monotonicMs) this.sent = sent;
  }

  /** Generates the id of a new liveness record, which the next call to `renew` creates. */
  private reset(): void {
    this.createRevision = 0;
    this.revision = 0;
    this.sent = never;
    this.incarnation = this.deps.random.public(16).toString("hex");
  }

  /**
   * Creates the liveness record. Later calls renew it and publish `synced`.
   * @returns false if the liveness record was deleted. The next call creates another one.
   * @throws GrpcError if the outcome is unknown.
   */
  async renew(): Promise<boolean> {
    const { keys } = this.deps;
    const key = keys.liveness(this.incarnation);
    for (;;) {
      const { createRevision } = this;
      const { sent, put } = this.prepare();
      const value = Buffer.from(this.waits ? waitsMark : String(this.synced));
      const synced: Operation = { kind: "put", key: keys.syncedOf(this.incarnation), value };
      const { succeeded, revision, ranges } = await this.deps.channel.transact(
        {
          compare: [writtenAt(key, this.revision)],
          // A delayed duplicate of the creation must not claim that the store holds anything.
          success: createRevision === 0 ? [put] : [put, synced],
          failure: [{ kind: "get", key }],
        },
        this.deps.validMs / 2,
      );
      if (succeeded) {
        if (createRevision === 0) this.createRevision = revision;
        this.renewed(sent, revision);
        return true;
      }
      // An earlier attempt whose response was lost may have created or renewed it.
      const found = ranges[0]?.found[0];
      const same = createRevision === 0 || found?.createRevision === createRevision;
      if (found === undefined || !same) {
        this.reset();
        return false;
      }
      this.createRevision = found.createRevision;
      this.revision = found.modRevision;
    }
  }

  /** Ends the leader lease, so that this node no longer serves reads. */
  stop(): void {
    this.sent = never;
  }
}
