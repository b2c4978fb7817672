/**
 * A running node. It owns the timer for periodic work, and the entry points for clients, key
 * operations, status and metrics. `openNode` creates it.
 * @module
 */

import type { AuditKeys } from "../audit/run.ts";
import type { BackupSource } from "../backup/read/source.ts";
import type { AlarmEvent } from "../base/alarm.ts";
import { StrongroomError } from "../base/errors.ts";
import { type RetryPolicy, retry, stoppable } from "../base/retry.ts";
import { waitUntil } from "../base/wait-until.ts";
import { forwardedKeyOperations } from "../cluster/keyring/key-forwarding.ts";
import type { Membership } from "../cluster/membership.ts";
import type { BasePlace } from "../formats/backup/content.ts";
import { erasureOperations } from "../key-management/erasure/operations.ts";
import { KekLock } from "../key-management/kek-lock.ts";
import { keyOperations } from "../key-management/operations.ts";
import { type VerifyProgress, verifyNode } from "../key-management/verify-node.ts";
import { anonymousBytes } from "../platform/process/memory.ts";
import { keepingAlive } from "../platform/process/scheduler.ts";
import type { NodeStatus, RotateResult } from "../replica/api/api.ts";
import type { ErasureOperations } from "../replica/api/erasure-api.ts";
import type { KeyOperations } from "../replica/api/key-api.ts";
import type { ClusterMembership } from "../replica/api/peer-api.ts";
import type { GroupEngine } from "../replica/engine.ts";
import { metricsOf, type NodeMetrics } from "../replica/metrics.ts";
import type { NodeContext } from "../replica/node-context.ts";
import type { Replica } from "../replica/replica.ts";
import { statusOf } from "../replica/status.ts";
import { NodeAuditKeys } from "./audit-keys.ts";
import { type Close, closeAll } from "./checks.ts";
import type { Joined, MemberOpening } from "./open-member.ts";
import { serveReplicaCalls } from "./peer-calls.ts";
import { beginServing } from "./periodic-work.ts";
import { completeLater } from "./reads-first.ts";
import { type PastPage, type PastRequest, readPastKeys } from "./restore/past-keys.ts";

/** A node running in this process. */
export interface StrongroomNode {
  /** A cluster member replaces its engine when it loads a snapshot from another node. */
  readonly engine: GroupEngine;
  /** Null if the node has its own log. */
  readonly cluster: ClusterMembership | null;
  /**
   * Resolves once a member that had to wait at startup has joined, and immediately for any other
   * node. A member of a new group also waits until that has the cluster's users.
   * @throws the reason why the cluster refuses the node; NODE_STOPPING.
   */
  readonly joined: Promise<void>;
  readonly keys: KeyOperations;
  readonly erasure: ErasureOperations;
  status(): NodeStatus;
  auditKeys(): AuditKeys;
  rotate(purpose: "storage" | "log"): Promise<RotateResult>;
  checkpoint(): Promise<void>;
  /**
   * Resolves once a base backup contains all earlier writes.
   * @throws BACKUP_NOT_CONFIGURED, and the errors of `GroupBackup.takeBase`.
   */
  takeBase(): Promise<BasePlace>;
  /** See `GroupBackup.catchUp`. Does nothing without a backup. */
  catchUpBackup(): Promise<void>;
  /**
   * Returns a source for reading the backup, and the specs of the KEKs that open it.
   * @throws BACKUP_NOT_CONFIGURED.
   */
  openBackup(
    signal: AbortSignal,
    progress: BackupSource["progress"],
  ): { readonly source: BackupSource; readonly keks: readonly string[] };
  /** Raises `backup-damaged` for a problem that a verification of the backup has found. */
  reportBackupCorruption(problem: StrongroomError): void;
  /**
   * Ends an alarm on this node, unless its cause persists.
   * @throws STATE_DIR_UNUSABLE.
   */
  acknowledgeAlarm(event: AlarmEvent): void;
  /**
   * Reads keys as they were at an earlier time. Only one call can run at a time.
   * @throws PAST_BUSY, BACKUP_NOT_CONFIGURED, and the errors of `readPastKeys`.
   */
  readPastKeys(
    request: PastRequest,
    options: Pick<BackupSource, "signal" | "progress">,
    visit: (page: PastPage) => Promise<void>,
  ): Promise<void>;
  /**
   * Verifies the store and the log while the node is serving. A `bytesPerSecond` of 0 means 64 MiB.
   */
  verify(bytesPerSecond: number): AsyncIterable<VerifyProgress>;
  /** The data from which metrics are computed. */
  metrics(): NodeMetrics;
  /** Flushes and closes everything. Idempotent. */
  close(): Promise<void>;
}

/** The components that exist only in a cluster member. */
interface ServingMember {
  readonly opening: MemberOpening;
  /** Null while the node is waiting to join. */
  readonly membership: Membership | null;
  /** The result of the first call to `enter`. */
  readonly entering: Promise<Joined>;
  /** Reopens the group, from another node's snapshot if necessary. */
  enter(): Promise<Joined>;
  /** Cancels `enter`, which then throws NODE_STOPPING. */
  cancel(): void;
}

/** Delay after a failed attempt to rejoin the cluster. */
const retryMs = 1000;
const setupPollMs = 10;
const lockTickMs = 100;

export class ServingNode implements StrongroomNode {
  engine!: GroupEngine;
  readonly joined: Promise<void> = Promise.resolve();
  readonly keys: KeyOperations;
  readonly erasure = erasureOperations(() => this.replica);
  readonly cluster: ClusterMembership | null;
  private readonly node: NodeContext;
  /** The group whose log holds the keyring. */
  private replica!: Replica;
  private readonly closers: Close[];
  private readonly member: ServingMember | null;
  private rejoining: Promise<void> = Promise.resolve();
  private readingPast: Promise<void> | null = null;
  private readonly ending = new AbortController();
  private closing: Promise<void> | null = null;
  private readonly lockTimer: NodeJS.Timeout | undefined;

  /**
   * @param group - The only group of the node.
   * @param closers - Close the node's parts, and run in reverse order.
   * @param complete - The rest of the startup, if the disk has no space for it. Until then the node
   *   serves only reads.
   * @param member - Null if the log is embedded.
   * @throws KEY_POLICY_INVALID.
   */
  constructor(
    node: NodeContext,
    group: Replica,
    closers: Close[],
    complete: (() => Promise<void>) | null,
    member: ServingMember | null,
  ) {
    this.node = node;
    this.closers = closers;
    this.member = member;
    this.cluster = member?.opening.view ?? null;
    this.use(group);
    this.keys = member === null ? keyOperations(group) : forwardedKeyOperations(() => this.replica);
    // A member of a cluster has registered them before it joined.
    if (member === null) serveReplicaCalls(group);
    if (member?.membership === null) {
      this.joined = member.entering.then((next) => this.serve(next.replica, next.membership));
      this.rejoining = this.joined.catch(() => {});
    } else if (complete === null) this.serve(group, member?.membership ?? null);
    else
      completeLater(group, complete)
        .then((done) => {
          if (done) this.serve(group, null);
        })
        .catch(group.crashed);
    if (member !== null) {
      member.opening.onGroup = (next) => this.use(next);
      this.joined = this.joined.then(() => this.untilSetUp());
      // The node may be closed before anyone waits for this.
      this.joined.catch(() => {});
    }
    this.lockTimer = this.watchKeks();
  }

  /** The replica may be replaced in the meantime. @throws NODE_STOPPING. */
  private async untilSetUp(): Promise<void> {
    const scheduler = stoppable(this.node.scheduler, this.node.stopping);
    await waitUntil({ scheduler }, { pollMs: setupPollMs }, () => !this.engine.slots.awaitsSetup);
  }

  /** A waiting or halted node still holds its keys, so this timer is separate from the group's. */
  private watchKeks(): NodeJS.Timeout | undefined {
    const { options, revoked } = this.node;
    if (options.lockWithoutKekMs === undefined) return undefined;
    const lock = new KekLock(() => this.replica.node, options.lockWithoutKekMs, revoked);
    return setInterval(() => this.replica.guarded(() => lock.tick()), lockTickMs).unref();
  }

  /** Starts serving client and admin requests from this group. */
  private use(group: Replica): void {
    const former: GroupEngine | undefined = this.engine;
    this.replica = group;
    this.engine = group.engine;
    this.engine.serve(former);
  }

  private serve(group: Replica, membership: Membership | null): void {
    this.closers.push(beginServing(group, membership));
    if (this.member === null) return;
    membership?.reopenWith(this.member.opening.replacement, () => {
      this.rejoining = this.rejoin();
      return this.rejoining;
    });
  }

  /** Reopens the group, from another node's snapshot if its own data is too old. */
  private async rejoin(): Promise<void> {
    const { member, node } = this;
    const policy: RetryPolicy = {
      backoff: retryMs,
      retryIf: () => this.closing === null && !node.stopping(),
      onRetry: (error) => node.alarm("rejoin-failed", error),
    };
    // The retries fail only if the node is stopping.
    await retry(node, policy, async () => {
      if (member === null || this.closing !== null) return;
      const { replica, membership } = await member.enter();
      this.serve(replica, membership);
    }).catch(() => {});
  }

  status(): NodeStatus {
    return statusOf(this.replica);
  }

  rotate(purpose: "storage" | "log"): Promise<RotateResult> {
    return this.keys.rotate(this.node.random.public(16).toString("hex"), purpose, 0);
  }

  checkpoint(): Promise<void> {
    return this.engine.checkpoint();
  }

  async takeBase(): Promise<BasePlace> {
    const { backup } = this.replica;
    if (backup === null) throw new StrongroomError("BACKUP_NOT_CONFIGURED");
    return backup.takeBase();
  }

  async catchUpBackup(): Promise<void> {
    await this.replica.backup?.catchUp();
  }

  openBackup(given: AbortSignal, progress: BackupSource["progress"]) {
    const signal = AbortSignal.any([given, this.ending.signal]);
    const objects = this.replica.backup?.objects;
    if (objects === undefined) throw new StrongroomError("BACKUP_NOT_CONFIGURED");
    const { kekSet, primitives, scheduler } = this.node;
    const source = { objects, keks: kekSet.keks, primitives, scheduler, signal, progress };
    // A user is waiting in the console, which cannot display an outage.
    return { source: { ...source, retryMs: 8000, warn: () => {} }, keks: [...kekSet.named] };
  }

  reportBackupCorruption(problem: StrongroomError): void {
    this.node.alarm("backup-damaged", problem, problem.explain());
  }

  acknowledgeAlarm(event: AlarmEvent): void {
    this.node.alarmCounts.acknowledge(event);
    if (event === "store-corrupted") void this.replica.losses.accept();
  }

  readonly readPastKeys: StrongroomNode["readPastKeys"] = async (request, options, visit) => {
    if (this.readingPast !== null) throw new StrongroomError("PAST_BUSY");
    const { source } = this.openBackup(options.signal, options.progress);
    const timeline = this.replica.backup?.status().timeline ?? "";
    const parts = {
      node: this.node,
      source,
      erasure: this.erasure,
      timeline,
      usedBytes: anonymousBytes,
    };
    const reading = readPastKeys(parts, request, visit).finally(() => {
      this.readingPast = null;
    });
    this.readingPast = reading.catch(() => {});
    return reading;
  };

  verify(bytesPerSecond: number): AsyncIterable<VerifyProgress> {
    return verifyNode(this.replica, bytesPerSecond);
  }

  auditKeys(): AuditKeys {
    return new NodeAuditKeys(() => this.replica, this.cluster);
  }

  metrics(): NodeMetrics {
    return metricsOf(this.replica);
  }

  close(): Promise<void> {
    this.closing ??= keepingAlive(() => this.end());
    return this.closing;
  }

  private async end(): Promise<void> {
    clearInterval(this.lockTimer);
    this.member?.cancel();
    this.ending.abort();
    await this.readingPast;
    await this.rejoining;
    await closeAll(this.closers);
  }
}
