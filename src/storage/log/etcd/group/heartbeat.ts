/**
 * The liveness record of this process in etcd, and the period in which it may serve reads as the
 * leader. Two hazards. A late copy of a transaction must not bring a deleted liveness record back
 * or set its clock back: each renewal therefore names the revision of the one before. And a
 * suspended machine must not serve old data when it wakes up: the period ends on the monotonic
 * clock and on the wall clock.
 * @module
 */
import type { LogIndex } from "../../../../base/brand.ts";
import type { Clock, Random } from "../../../../base/ports.ts";
import type { LivenessKeys, LocalMember } from "../../cluster-log.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { type Operation, type RevisionComparison, writtenAt } from "../client/requests.ts";
import { type GroupKeys, waitsMark } from "../format/keys.ts";
import { encodeLiveness } from "../format/liveness.ts";

export interface HeartbeatDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly clock: Clock;
  readonly random: Random;
  readonly self: LocalMember;
  readonly livenessKeys: LivenessKeys | null;
  readonly validMs: number;
}

const incarnationBytes = 16;
/**
 * A clock that is ahead of the wall clock runs at this speed until the wall clock has caught up.
 * Otherwise each new leader would be further ahead.
 */
const catchUpSpeed = 15 / 16;
/** If this part of `validMs` passes without a renewal, etcd was interrupted. */
const interruptionShare = 0.5;
/** The other nodes then get this part of `validMs` to renew their liveness records. */
const graceShare = 0.25;

/** The clocks when a renewal was sent. */
export interface SentRenewal {
  readonly monotonicMs: number;
  readonly wallMs: number;
  /** The clock that the renewal made known to the other nodes. */
  readonly clockMs: number;
}

const never: SentRenewal = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0, clockMs: 0 };

export class Heartbeat {
  /**
   * Random id of this liveness record. A node whose liveness record was deleted begins a new one.
   */
  incarnation = "";
  /** Revision that created the liveness record; 0 if there is none yet. */
  createRevision = 0;
  /** This node's store is durable up to this entry. */
  synced = 0 as LogIndex;
  /** True while this node does not follow the log. Its store does not count then. */
  waits = false;
  /** Lower limit for the clock of this node when it took over, in milliseconds since 1970. */
  floorMs = 0;
  /** A value of this node's clock, and its moment on the monotonic clock. */
  private base = { clockMs: 0, monotonicMs: 0 };
  /** The last time of a term that this node gives back. */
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
   * Milliseconds to wait before the silence of another node counts. While etcd does not answer, all
   * nodes are silent. That is no reason to replace the leader, which closes its clients.
   */
  get graceMs(): number {
    const nowMs = this.deps.clock.monotonicMs();
    return Math.max(0, this.resumedAt(nowMs) + graceShare * this.deps.validMs - nowMs);
  }

  /** The end of the last interruption. It is `nowMs` while the interruption lasts. */
  private resumedAt(nowMs: number): number {
    const interrupted = nowMs - this.confirmedMs > interruptionShare * this.deps.validMs;
    return interrupted ? nowMs : this.resumedMs;
  }

  /** This node's clock: the wall clock, but never set back. */
  private get clockMs(): number {
    const { clock } = this.deps;
    const elapsedMs = clock.monotonicMs() - this.base.monotonicMs;
    const leastMs = this.base.clockMs + elapsedMs * catchUpSpeed;
    return Math.ceil(Math.max(clock.nowMs(), leastMs));
  }

  /** Call it before this node takes over. Its clock is not below `floorMs` from then on. */
  raiseClock(floorMs: number): void {
    this.floorMs = Math.max(this.floorMs, floorMs);
    const clockMs = Math.max(this.clockMs, floorMs);
    this.base = { clockMs, monotonicMs: this.deps.clock.monotonicMs() };
    this.endMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Call it before this node resigns. Until the next takeover, `ceilingMs` stays at `usedMs`, and
   * each renewal has at least that clock.
   */
  endClock(usedMs: number): void {
    const endMs = Math.min(usedMs, this.ceilingMs);
    this.raiseClock(endMs);
    this.endMs = endMs;
  }

  /** Upper limit for the clock of a leader. The next leader's clock begins at least there. */
  get ceilingMs(): number {
    return Math.min(this.sent.clockMs + this.deps.validMs, this.endMs);
  }

  /** Holds if etcd still has the liveness record that this process created. */
  get exists(): RevisionComparison {
    const { incarnation, createRevision } = this;
    const key = this.deps.keys.liveness(incarnation);
    return { key, revision: "created", is: "equal", to: createRevision };
  }

  /**
   * Reads the clocks for a renewal. Call it before the transaction with `put` is sent, and pass
   * `sent` to `renewed` if it succeeds.
   */
  prepare(): { sent: SentRenewal; put: Operation } {
    const { clock, keys, self, livenessKeys, validMs } = this.deps;
    const wallMs = clock.nowMs();
    const monotonicMs = clock.monotonicMs();
    const { clockMs } = this;
    this.base = { clockMs, monotonicMs };
    const sent = { monotonicMs, wallMs, clockMs };
    const key = keys.liveness(this.incarnation);
    const value = encodeLiveness(key, { ...self, validMs, clockMs }, livenessKeys);
    return { sent, put: { kind: "put", key, value } };
  }

  renewed(sent: SentRenewal, revision: number): void {
    const nowMs = this.deps.clock.monotonicMs();
    this.resumedMs = this.resumedAt(nowMs);
    this.confirmedMs = nowMs;
    this.revision = revision;
    if (sent.monotonicMs > this.sent.monotonicMs) this.sent = sent;
  }

  /** Draws the id of a new liveness record. The next call of `renew` creates it. */
  private reset(): void {
    this.createRevision = 0;
    this.revision = 0;
    this.sent = never;
    this.incarnation = this.deps.random.bytes(incarnationBytes).toString("hex");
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
          // A late copy of the creation must not claim that a store holds anything.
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
      // An attempt without an answer may have created or renewed it.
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

  /** Ends the period in which this node may serve reads. */
  stop(): void {
    this.sent = never;
  }
}
