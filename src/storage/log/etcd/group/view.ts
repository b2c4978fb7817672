/**
 * Tracks the group's leader and members as this node has observed them in etcd. A member's silence
 * is measured on this node's own clocks, from the last time that it saw the member's key
 * change. Hazard: these keys are untrusted, so only a liveness record with a valid MAC counts as a
 * member. Takeovers consider all liveness records, so that they never have to wait for a peer key.
 * @module
 */

import type { LogIndex } from "../../../../base/brand.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { protocolVersion } from "../../../../base/protocol.ts";
import type { ClockBallot, ClockVote, LivenessKeys, Member } from "../../cluster-log.ts";
import type { KeyValue } from "../client/responses.ts";
import { nameIn, waitsMark } from "../format/keys.ts";
import { checkLiveness, decodeLiveness, type LivenessRecord } from "../format/liveness.ts";

interface SeenLiveness extends LivenessRecord {
  readonly createRevision: number;
  readonly modRevision: number;
  /** Revision of the last renewal or busy signal. */
  readonly signRevision: number;
  /** When this node saw that revision, on its monotonic clock. */
  readonly seenMs: number;
  /** The same moment in running time. */
  readonly heardMs: number;
  /** True if the liveness record belongs to a holder of the peer key. */
  readonly isMember: boolean;
  /** `seenMs` of its last value with a valid MAC, or else of its first value. */
  readonly provedMs: number;
  /** True if it is authentic, but its process has another protocol version. */
  readonly isIncompatible: boolean;
  /** The number of changes that this node has seen. */
  readonly renewals: number;
  readonly value: Buffer;
}

/** A liveness record is considered silent after this multiple of the lease duration. */
export const silenceFactor = 1.1;

/** A time in a liveness record that is further ahead of this node's wall clock needs proof. */
const clockAheadMsMax = 300_000;
/** A silent node keeps its vote this long, so that its failure leaves no wrong clock on its own. */
const voteKeptMs = 3_600_000;
/**
 * Nodes learn about a new peer key at different times, so a member has a grace period of this long,
 * plus `validMs`.
 */
const rotationMs = 3000;

type SeenVote = ClockVote & Pick<SeenLiveness, "seenMs" | "validMs" | "peerAddress">;

interface ViewOptions {
  /** The nodes of another group are members whatever their version, for redirecting clients. */
  readonly isOtherGroup?: boolean;
  /** How much later than the original a copy of a record may change. */
  readonly delayMs?: number;
  /** The clock that decides whether a member is alive; see `RunningTime`. Default: monotonic. */
  readonly runningMs?: () => number;
}

export class GroupView {
  /** The `leader` key. Its revision is the term. The incarnation is empty if there is no leader. */
  leader = { incarnation: "", revision: 0 };
  /** True if a node has found that the log lost entries. No node may lead. */
  lost = false;
  /** By incarnation. */
  readonly livenessRecords = new Map<string, SeenLiveness>();
  /** Index up to which the store of an incarnation is durable; -1 while its node is waiting. */
  readonly synced = new Map<string, number>();
  /** The latest time that another node may have used as the leader. */
  private clockMs = 0;
  /** By node id. */
  private readonly votes = new Map<string, SeenVote>();
  /** See `ClockBallot.delayMs`. */
  private echoDelayMs = 0;
  /**
   * The liveness record that the `leader` key last referred to, and the upper limit of its clock.
   */
  private named = { incarnation: "", ceilingMs: 0 };
  /** The last authentic record of another leader, with `validMs` 0 if it has resigned. */
  private lastLeader: Pick<SeenLiveness, "clockMs" | "vote" | "validMs" | "seenMs"> | null = null;
  /** See `ClusterLog.continueClock`. */
  appliedTimeMs = (): number => 0;
  groupTimeMs = (): number => Infinity;
  readonly runningMs: () => number;
  private readonly keys: LivenessKeys | null;
  private readonly clock: Clock;
  private readonly delayMs: number;
  private readonly isOtherGroup: boolean;
  private readonly self: { readonly incarnation: string };

  /** @param keys - If null, every readable liveness record counts as a member. */
  constructor(
    clock: Clock,
    self: { readonly incarnation: string },
    keys: LivenessKeys | null,
    { delayMs = 0, runningMs = () => clock.monotonicMs(), isOtherGroup = false }: ViewOptions = {},
  ) {
    this.isOtherGroup = isOtherGroup;
    this.runningMs = runningMs;
    this.delayMs = delayMs;
    this.keys = keys;
    this.clock = clock;
    this.self = self;
  }

  /** Replaces everything with the result of a read. */
  load(found: {
    leader: KeyValue | undefined;
    lost: KeyValue | undefined;
    livenessRecords: readonly KeyValue[];
    synced: readonly KeyValue[];
  }): void {
    this.lost = found.lost !== undefined;
    const names = new Set(found.livenessRecords.map(({ key }) => nameIn(key)));
    for (const name of this.livenessRecords.keys())
      if (!names.has(name)) this.livenessRecords.delete(name);
    for (const entry of found.livenessRecords) this.livenessChanged(entry, false);
    this.leaderChanged(found.leader);
    this.synced.clear();
    for (const entry of found.synced) this.syncedChanged(entry);
  }

  leaderChanged(entry: KeyValue | undefined): void {
    this.leader = leaderIn(entry);
    const { incarnation, revision } = this.leader;
    if (incarnation === this.named.incarnation) return;
    // A resigning leader writes the last time that it used into its liveness record.
    const hasTold =
      (this.livenessRecords.get(this.named.incarnation)?.modRevision ?? -1) >= revision;
    if (!hasTold) this.clockMs = Math.max(this.clockMs, this.named.ceilingMs);
    else if (this.lastLeader !== null) this.lastLeader = { ...this.lastLeader, validMs: 0 };
    this.named = { incarnation, ceilingMs: 0 };
    const liveness = this.livenessRecords.get(incarnation);
    if (liveness !== undefined) this.noteClock(incarnation, liveness, liveness.isMember);
    if (liveness?.isMember) this.noteLeader(incarnation, liveness);
  }

  private noteLeader(incarnation: string, record: GroupView["lastLeader"]): void {
    this.lastLeader = incarnation === this.self.incarnation ? null : record;
  }

  /** @param isEvent - False if the value was read, and may have been written long ago. */
  livenessChanged({ key, value, createRevision, modRevision }: KeyValue, isEvent = true): void {
    const incarnation = nameIn(key);
    const before = this.livenessRecords.get(incarnation);
    const isKnown = before?.modRevision === modRevision;
    // This node may have received the key for a known liveness record in the meantime.
    if (isKnown && before.isMember) return;
    const record = decodeLiveness(value);
    const seenMs = isKnown ? before.seenMs : this.clock.monotonicMs();
    const heardMs = isKnown ? before.heardMs : this.runningMs();
    const { keys } = this;
    const verdict = keys && checkLiveness(key, value, keys);
    const isProved = keys === null ? record.nodeId !== "" : verdict === "valid";
    const provedMs = isProved ? seenMs : (before?.provedMs ?? seenMs);
    const mayRotate = seenMs - provedMs < rotationMs + (before ?? record).validMs;
    const stays = !isProved && mayRotate && before?.isMember === true;
    const signRevision = isKnown ? before.signRevision : modRevision;
    const renewals = before === undefined ? 0 : before.renewals + Number(!isKnown);
    const revisions = { createRevision, modRevision, signRevision, renewals };
    const isIncompatible = stays
      ? before.isIncompatible
      : verdict === "valid" && record.protocol !== protocolVersion;
    const standing = { isMember: isProved || stays, isIncompatible };
    const seen = {
      ...revisions,
      ...standing,
      seenMs,
      heardMs,
      provedMs,
      value: Buffer.from(value),
    };
    // Nothing that a client or an operator sees comes from a value without a valid MAC.
    this.livenessRecords.set(incarnation, { ...(stays ? before : record), ...seen });
    if (verdict === "unsigned" || (!isProved && !mayRotate))
      keys?.report(new StrongroomError("CLUSTER_LIFE_REFUSED", `liveness record ${incarnation}`));
    this.noteClock(incarnation, record, isProved);
    const isRecent = !isKnown && (isEvent || before !== undefined);
    if (isProved && !isIncompatible) this.noteVote(incarnation, record, isRecent);
    if (isProved && incarnation === this.named.incarnation)
      this.noteLeader(incarnation, { ...record, seenMs });
    // The copy of a killed process's record can still change once.
    const isRunning = isEvent || renewals >= 2;
    if (isProved && isIncompatible && isRunning) keys?.report(mixedVersions([record]));
  }

  /**
   * Only a leader uses times after its last renewal. Hazard: a limit that is higher than necessary
   * puts the next leader ahead of the wall clock, so keys expire early.
   */
  private noteClock(incarnation: string, record: LivenessRecord, isProved: boolean): void {
    if (incarnation === this.self.incarnation) return;
    const { clockMs, validMs } = record;
    // Any other record may show a wall clock that the group has never accepted.
    const isGroupTime = isProved && record.vote !== undefined;
    const mostMs = this.clock.nowMs() + clockAheadMsMax;
    if (clockMs > mostMs && !isGroupTime)
      this.keys?.report(
        new StrongroomError("CLUSTER_CLOCK_AHEAD", `liveness record ${incarnation}`),
      );
    if (clockMs > mostMs) return;
    const { named } = this;
    const isNamed = incarnation === named.incarnation;
    if (isNamed) named.ceilingMs = Math.max(named.ceilingMs, Math.min(clockMs + validMs, mostMs));
    if (isNamed || isGroupTime) this.clockMs = Math.max(this.clockMs, clockMs);
  }

  /**
   * Hazard: the record of a killed process stays in etcd, and would vote for the time of its death.
   * @param isRecent - False if the record's age is unknown. It can then only agree with this node.
   */
  private noteVote(incarnation: string, record: LivenessRecord, isRecent: boolean): void {
    const { nodeId, peerAddress, validMs, vote } = record;
    if (vote === undefined) return;
    const ownMs = this.clock.nowMs();
    const { wallMs } = vote;
    // A machine whose data directory was emptied has a new node id, but still only one clock.
    for (const [id, other] of this.votes)
      if (id !== nodeId && peerAddress !== "" && other.peerAddress === peerAddress)
        this.votes.delete(id);
    if (incarnation === this.self.incarnation) {
      this.echoDelayMs = Math.max(0, ownMs - wallMs);
      return;
    }
    if (!isRecent && (this.votes.has(nodeId) || Math.abs(wallMs - ownMs) > validMs)) return;
    const seen = { seenMs: this.clock.monotonicMs(), validMs };
    this.votes.set(nodeId, { ...vote, wallMs: isRecent ? wallMs : ownMs, peerAddress, ...seen });
  }

  /** See `ClusterLog.clockBallot`. */
  ballotFor(ownId: string): ClockBallot {
    const nowMs = this.clock.monotonicMs();
    const isSilent = (seenMs: number, validMs: number): boolean =>
      nowMs - seenMs > silenceFactor * validMs;
    for (const [nodeId, { seenMs }] of this.votes)
      if (nodeId === ownId || nowMs - seenMs > voteKeptMs) this.votes.delete(nodeId);
    const votes = [...this.votes.values()].map(({ seenMs, validMs, peerAddress: _, ...vote }) => ({
      ...vote,
      wallMs: vote.wallMs + nowMs - seenMs,
      isSilent: isSilent(seenMs, validMs),
    }));
    const isIncomplete = [...this.livenessRecords.values()].some(
      ({ isMember, isIncompatible, nodeId, provedMs, validMs }) =>
        isMember &&
        !isIncompatible &&
        nodeId !== ownId &&
        !this.votes.has(nodeId) &&
        !isSilent(provedMs, validMs),
    );
    return { votes, isIncomplete, delayMs: this.echoDelayMs, reachedMs: this.provenClockMs };
  }

  /**
   * An upper bound for every other leader's clock, in milliseconds since 1970. A time without proof
   * is ignored if it is more than `clockAheadMsMax` ahead of this node's clock or the group's time.
   */
  get newestClockMs(): number {
    const newestMs = Math.max(this.clockMs, this.named.ceilingMs);
    const mostMs = Math.min(this.clock.nowMs(), this.groupTimeMs()) + clockAheadMsMax;
    return Math.max(newestMs > mostMs ? 0 : newestMs, this.provenClockMs);
  }

  /**
   * The time that the group is known to have reached, however far behind this node's clock is.
   * Hazard: whoever can write to etcd can force takeovers, so only the elapsed part of a lease
   * counts. Otherwise, each takeover would move the time further ahead.
   */
  private get provenClockMs(): number {
    const appliedMs = this.appliedTimeMs();
    const last = this.lastLeader;
    if (last === null) return appliedMs;
    if (last.vote === undefined && last.clockMs > appliedMs + clockAheadMsMax) return appliedMs;
    const elapsedMs = Math.floor(this.clock.monotonicMs() - last.seenMs);
    return Math.max(appliedMs, last.clockMs + Math.min(last.validMs, elapsedMs));
  }

  syncedChanged({ key, value, modRevision }: KeyValue): void {
    const text = value.toString("latin1");
    const index = /^\d{1,15}$/.test(text) ? Number(text) : 0;
    const incarnation = nameIn(key);
    this.synced.set(incarnation, text === waitsMark ? -1 : index);
    const liveness = this.livenessRecords.get(incarnation);
    if (liveness === undefined || modRevision <= liveness.signRevision) return;
    const times = { seenMs: this.clock.monotonicMs(), heardMs: this.runningMs() };
    this.livenessRecords.set(incarnation, { ...liveness, signRevision: modRevision, ...times });
  }

  isAlive(liveness: SeenLiveness): boolean {
    const silentMs = this.runningMs() - liveness.heardMs;
    return silentMs <= silenceFactor * liveness.validMs + this.delayMs;
  }

  member(incarnation: string): Member | null {
    const liveness = this.livenessRecords.get(incarnation);
    if (liveness?.isMember !== true) return null;
    if (liveness.isIncompatible && !this.isOtherGroup) return null;
    const { nodeId, peerAddress, clientAddress, tlsPort, sentinelPort, priority } = liveness;
    const held = this.synced.get(incarnation) ?? 0;
    const synced = Math.max(0, held) as LogIndex;
    const alive = this.isAlive(liveness);
    const stated = {
      peerAddress,
      clientAddress,
      ...(tlsPort === undefined ? {} : { tlsPort }),
      ...(sentinelPort === undefined ? {} : { sentinelPort }),
      ...(priority === undefined ? {} : { priority }),
    };
    const busy =
      alive && liveness.signRevision > liveness.modRevision ? { isBusy: true as const } : {};
    const index = liveness.index && { index: liveness.index };
    return { incarnation, nodeId, ...stated, synced, alive, waits: held < 0, ...busy, ...index };
  }

  get members(): Member[] {
    return [...this.livenessRecords.keys()].flatMap(
      (incarnation) => this.member(incarnation) ?? [],
    );
  }
}

/** @param records - Authentic records of another protocol version. */
export function mixedVersions(records: readonly LivenessRecord[]): StrongroomError {
  const nodes = records.map(
    ({ nodeId, peerAddress }) => `node ${nodeId} at ${peerAddress} uses another protocol version`,
  );
  return new StrongroomError("CLUSTER_VERSIONS_MIXED", nodes.join(", "));
}

function leaderIn(entry: KeyValue | undefined): { incarnation: string; revision: number } {
  if (entry === undefined) return { incarnation: "", revision: 0 };
  const value = entry.value.toString("latin1");
  return { incarnation: /^>?[0-9a-f]{32}$/.test(value) ? value : "", revision: entry.modRevision };
}
