/**
 * Serves the Redis replicas of one node from its own applied state, whether it leads or follows.
 * Changes are recorded only from the first replica's request until `repl-backlog-ttl` after the
 * last one has left, so a node without replicas does no work for them. See
 * docs/design/backup.md#redis-replicas.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { exponentialBackoff } from "../base/retry.ts";
import { allSlots, formatSlots } from "../base/slots.ts";
import { abortable } from "../base/timeout.ts";
import { TurnQueue } from "../base/turn-queue.ts";
import { recordPlaintextCopy } from "../key-management/erasure/copies.ts";
import type {
  RedisReplicaLimits,
  RedisReplicaLink,
  RedisReplicaMode,
  RedisReplicaSink,
  RedisReplicas,
  RedisReplicasStatus,
  RedisSyncRequest,
} from "../replica/api/redis-replicas-api.ts";
import type { Replica } from "../replica/replica.ts";
import { settingOf } from "../settings/options.ts";
import { moduleTypeGroups } from "../state/commands/value-types/table.ts";
import { SlotState } from "../state/keyspace/slots/state.ts";
import { failureOf, interrupted } from "./errors.ts";
import { type Abilities, Link } from "./link.ts";
import { Recording } from "./recording.ts";
import { Snapshot } from "./snapshot.ts";

/** A replica asks again every second, but a snapshot that has failed will probably fail again. */
const snapshotBackoff = exponentialBackoff(2000, 60_000);
const failuresMax = 100;
const closedReason = "the node is stopping, or is reloading its data";
const lastingFailures = [
  "REDIS_REPLICA_UNSUPPORTED",
  "REDIS_REPLICA_NO_MEMORY",
  "REDIS_REPLICA_FAILED",
] as const;

interface Failure {
  readonly error: StrongroomError;
  readonly count: number;
  readonly retryAtMs: number;
}

interface RunningSnapshot {
  readonly link: Link;
  readonly snapshot: Snapshot;
  /** Resolves when its files are gone. */
  readonly done: Promise<void>;
}

const nameOf = ({ host, port }: RedisSyncRequest): string =>
  port === 0 ? host : `${host} port ${port}`;

/** The operator's setting applies, unless the client shows that it is another kind of server. */
function dialectOf(mode: RedisReplicaMode, request: RedisSyncRequest): Abilities["dialect"] {
  const { valkeyMajor, position } = request;
  if (mode === "redis-7.0") return null;
  if (valkeyMajor > 0) return valkeyMajor >= 9 ? "valkey" : null;
  if (mode === "redis-7.4") return "redis";
  // Valkey 9 states its version before PSYNC, but `valkey-cli --rdb` does not before SYNC.
  return position === null ? "valkey" : null;
}

export class RedisReplicaService implements RedisReplicas {
  private readonly replica: Replica;
  private readonly mode: RedisReplicaMode;
  private readonly links = new Set<Link>();
  /** Each snapshot needs the memory for a second index, so they are sent one at a time. */
  private readonly snapshots = new TurnQueue();
  private sending: RunningSnapshot | null = null;
  private recording: Recording | null = null;
  /** The replica keeps running for a while after `close`, and Redis reconnects at once. */
  private isClosed = false;
  private unwatch: () => void = () => {};
  /** The source of the settings, which is the last client's connection, and their last values. */
  private settings!: Pick<RedisReplicaSink, "limits">;
  private limits!: RedisReplicaLimits;
  /** When the last replica was seen, on the monotonic clock. */
  private usedMs = 0;
  /** By the name of the replica. */
  private readonly failures = new Map<string, Failure>();
  private readonly counts = {
    fullResyncs: 0,
    partialResyncs: 0,
    refusedPartialResyncs: 0,
    sentBytes: 0,
  };

  constructor(replica: Replica) {
    this.replica = replica;
    this.mode = settingOf(replica.node.options, "redis-replicas");
    if (this.mode === "off") return;
    const isDue = (): boolean => this.links.size > 0 || this.recording !== null;
    replica.jobs.whileServing("redis-replicas", { isDue }, async () => this.tick());
  }

  open(request: RedisSyncRequest, sink: RedisReplicaSink): RedisReplicaLink {
    const owner = {
      clock: this.replica.node.clock,
      sent: (bytes: number): void => {
        this.counts.sentBytes += bytes;
      },
      closed: (link: Link, error: StrongroomError | null) => this.closed(link, error),
    };
    const { redisReplicasTypes = [] } = this.replica.node.options;
    const types = request.isSnapshotOnly ? moduleTypeGroups : redisReplicasTypes;
    const abilities = { dialect: dialectOf(this.mode, request), types };
    const link = new Link(owner, request, abilities, sink);
    this.settings = sink;
    this.limits = sink.limits();
    this.links.add(link);
    this.serve(link).then(
      () => link.close(null),
      (error) => link.signal.aborted || link.close(failureOf(error)),
    );
    return link;
  }

  /** The reason why no replica can be served now, or null. */
  private get obstacle(): StrongroomError | null {
    const { state, engine } = this.replica;
    if (this.mode === "off") return new StrongroomError("REDIS_REPLICAS_OFF");
    if (this.isClosed) return interrupted(closedReason);
    if (this.replica.jobs.isSuspended("redis-replicas"))
      return new StrongroomError("JOB_SUSPENDED", "redis-replicas");
    if (!state.isRunning) return interrupted("the node has halted or is stopping");
    const { isMigrating } = new SlotState(engine.slots.rows);
    return isMigrating ? interrupted("slots are being migrated") : null;
  }

  private requireNoObstacle(): void {
    const { obstacle } = this;
    if (obstacle !== null) throw obstacle;
  }

  private async serve(link: Link): Promise<void> {
    const { request, signal } = link;
    // The command may be running inside a log entry.
    await this.replica.node.scheduler.yieldNow();
    this.requireNoObstacle();
    await abortable(recordPlaintextCopy(this.replica, request.host), signal).catch((error) => {
      throw isStrongroomError(error) ? interrupted(error.message) : error;
    });
    if (!this.continues(link)) {
      const failure = this.failures.get(nameOf(request));
      const nowMs = this.replica.node.clock.monotonicMs();
      if (failure !== undefined && nowMs < failure.retryAtMs) throw failure.error;
      await this.snapshots.run(() => this.resynchronize(link));
    }
    signal.throwIfAborted();
    if (!request.isSnapshotOnly) await link.sendChanges(this.recording as Recording);
  }

  /** Accepts a partial resynchronization if the backlog has everything that the replica lacks. */
  private continues(link: Link): boolean {
    const { recording, counts } = this;
    const { position, isSnapshotOnly } = link.request;
    if (position === null || position.id === "?" || isSnapshotOnly) return false;
    // PSYNC names the first missing byte, and numbers the bytes from 1.
    const offset = position.offset - 1;
    const isKnown = recording?.id === position.id;
    const isKept = isKnown && offset >= recording.backlog.start && offset <= recording.backlog.end;
    if (!isKept || link.missingFeature(recording, offset) !== null) {
      counts.refusedPartialResyncs++;
      return false;
    }
    link.continueAt(recording, offset);
    counts.partialResyncs++;
    return true;
  }

  private async resynchronize(link: Link): Promise<void> {
    link.signal.throwIfAborted();
    this.requireNoObstacle();
    const snapshot = new Snapshot(this.replica);
    const { promise: done, resolve } = Promise.withResolvers<void>();
    this.sending = { link, snapshot, done };
    try {
      await this.sendSnapshot(link, snapshot);
      this.failures.delete(nameOf(link.request));
    } finally {
      await snapshot.close().finally(() => {
        this.sending = null;
        resolve();
      });
    }
  }

  private async sendSnapshot(link: Link, snapshot: Snapshot): Promise<void> {
    const { node, engine } = this.replica;
    const { request, signal } = link;
    const recording = request.isSnapshotOnly ? null : this.record();
    const slots = engine.slots.table?.slice() ?? null;
    if (recording === null) await snapshot.capture(signal);
    else {
      // Keeps the backlog from this offset on, until the exact one is known.
      link.offset = recording.backlog.end;
      link.offset = await recording.offsetAfter(() => snapshot.capture(signal));
    }
    this.requireNoObstacle();
    const randomId = (): string => node.random.public(20).toString("hex");
    const endMarker = request.acceptsEndMarker ? randomId() : null;
    const format = { ...link.abilities, contents: request.contents, slots, endMarker };
    this.counts.fullResyncs++;
    await link.sendSnapshot(recording?.id ?? randomId(), snapshot.chunks(format, signal));
  }

  /** Starts recording changes, unless they are being recorded. */
  private record(): Recording {
    if (this.recording !== null) return this.recording;
    const { node, engine, machine } = this.replica;
    if (machine.midEntry) throw interrupted("a log entry has failed");
    const recording: Recording = new Recording(this.replica, {
      bytesMax: () => this.limits.hardBytes,
      appended: () => this.appended(recording),
      failed: (error) => this.stop(error),
    });
    const slots = recording.slots === null ? allSlots : formatSlots(recording.slots);
    // A migration is refused while replicas are connected, but one may connect at the same moment.
    const slotsChanged = (): void => {
      const isSame = engine.slots.text === slots && !new SlotState(engine.slots.rows).isMigrating;
      if (!isSame) this.stop(interrupted("slots are being migrated"));
    };
    this.unwatch = node.observers.attach({ slotsChanged });
    this.recording = recording;
    return recording;
  }

  private appended(recording: Recording): void {
    for (const link of this.links) link.appended(recording, this.limits);
    this.trim(recording);
  }

  private trim({ backlog }: Recording): void {
    let needed = backlog.end - this.limits.backlogBytes;
    for (const { offset } of this.links) needed = Math.min(needed, offset ?? needed);
    backlog.discardBefore(needed);
  }

  private tick(): void {
    const { state, node, space } = this.replica;
    const nowMs = node.clock.monotonicMs();
    const limits = this.settings.limits();
    this.limits = limits;
    if (!state.isRunning) this.stop(this.obstacle);
    if (space.isShort && this.sending?.snapshot.holdsSpace === true)
      this.sending.link.close(interrupted("the node needs the snapshot's disk space"));
    for (const link of this.links) link.tick(nowMs, this.recording?.backlog.end ?? 0, limits);
    const isUsed = this.links.values().some(({ offset }) => offset !== null);
    if (isUsed) this.usedMs = nowMs;
    else if (limits.backlogTtlMs > 0 && nowMs - this.usedMs >= limits.backlogTtlMs) this.stop(null);
    this.recording?.tick(nowMs, isUsed ? limits.pingPeriodMs : null);
    if (this.recording !== null) this.trim(this.recording);
  }

  /** Stops recording, and closes the links that depend on the stream. */
  private stop(error: StrongroomError | null): void {
    const { recording } = this;
    if (recording === null) return;
    this.recording = null;
    recording.stop();
    this.unwatch();
    for (const link of this.links) if (link.offset !== null) link.close(error);
  }

  private closed(link: Link, error: StrongroomError | null): void {
    const { node } = this.replica;
    const name = nameOf(link.request);
    this.links.delete(link);
    if (link.offset !== null) this.usedMs = node.clock.monotonicMs();
    const isLasting = isStrongroomError(error, ...lastingFailures);
    if (error === null || (!isLasting && error.code !== "REDIS_REPLICA_TOO_SLOW")) return;
    const last = this.failures.get(name);
    // A request that was refused during the backoff is not a new failure.
    if (error === last?.error) return;
    node.alarm("redis-replica-dropped", error, `${name}: ${error.explain()}`);
    if (!isLasting) return;
    if (this.failures.size >= failuresMax) this.failures.clear();
    const count = (last?.count ?? 0) + 1;
    const retryAtMs = node.clock.monotonicMs() + snapshotBackoff(count);
    this.failures.set(name, { error, count, retryAtMs });
  }

  async abortSnapshot(): Promise<void> {
    const { sending } = this;
    sending?.link.close(interrupted("a data key is being retired"));
    await sending?.done;
  }

  /** Disconnects all replicas. Resolves when no snapshot is left. */
  async close(): Promise<void> {
    const error = interrupted(closedReason);
    this.isClosed = true;
    for (const link of this.links) link.close(error);
    this.stop(error);
    await this.sending?.done;
  }

  /** See `RedisReplicaStatus.behind`. */
  private behind(link: Link): number {
    const { cluster, clusterRole, machine, proposer, state } = this.replica;
    const { acknowledged } = link;
    if (link.state !== "online" || acknowledged === null || this.recording === null) return -1;
    // Without a valid lease, another node may already be acknowledging writes.
    const { loss, isConfirmedLeader } = clusterRole.reach;
    if (cluster !== null && (loss !== null || (state.notLeader === null && !isConfirmedLeader)))
      return -1;
    const unapplied = Math.max(0, (cluster?.last ?? 0) - machine.appliedIndex);
    return Math.max(0, this.recording.dataEnd - acknowledged) + proposer.bytes + unapplied;
  }

  status(): RedisReplicasStatus | null {
    if (this.mode === "off") return null;
    const { recording } = this;
    const replicas = [...this.links].map((link) => {
      const { request, state, acknowledged } = link;
      const { host, port } = request;
      return { host, port, state, offset: acknowledged ?? 0, behind: this.behind(link) };
    });
    const backlog = recording && {
      id: recording.id,
      start: recording.backlog.start,
      end: recording.backlog.end,
    };
    return { replicas, backlog, ...this.counts };
  }
}
