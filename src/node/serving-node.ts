/**
 * A node that serves. It owns the timer for periodic work, and the entry points for clients, key
 * operations, status and metrics. `openNode` creates it.
 * @module
 */

import type { BackupSource } from "../backup/read/source.ts";
import { StrongroomError } from "../base/errors.ts";
import { type RetryPolicy, retry } from "../base/retry.ts";
import { forwardedKeyOperations } from "../cluster/key-forwarding.ts";
import type { Membership } from "../cluster/membership.ts";
import type { BasePlace } from "../formats/backup/content.ts";
import { erasureOperations } from "../key-management/erasure/operations.ts";
import { KekLock } from "../key-management/kek-lock.ts";
import { keyOperations } from "../key-management/operations.ts";
import { type VerifyProgress, verifyNode } from "../key-management/verify-node.ts";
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
import { type Close, closeAll } from "./checks.ts";
import type { Joined, MemberOpening } from "./open-member.ts";
import { replicaCalls } from "./peer-calls.ts";
import { beginServing, completeLater } from "./reads-first.ts";

/** A node in this process. */
export interface StrongroomNode {
  /** A node of a cluster replaces it when it takes the state of another node. */
  readonly engine: GroupEngine;
  /** Null if the node has its own log. */
  readonly cluster: ClusterMembership | null;
  /**
   * Resolves once a member that had to wait at its start has joined; at once for any other node.
   * @throws the reason why the cluster refuses the node; NODE_STOPPING.
   */
  readonly joined: Promise<void>;
  readonly keys: KeyOperations;
  readonly erasure: ErasureOperations;
  status(): NodeStatus;
  rotate(purpose: "storage" | "log"): Promise<RotateResult>;
  checkpoint(): Promise<void>;
  /**
   * Resolves when the backup has a base with all earlier writes.
   * @throws BACKUP_NOT_CONFIGURED, and as `GroupBackup.takeBase`.
   */
  takeBase(): Promise<BasePlace>;
  /**
   * The means to read the backup, and the specs of the KEKs that open it.
   * @throws BACKUP_NOT_CONFIGURED.
   */
  openBackup(
    signal: AbortSignal,
    progress: BackupSource["progress"],
  ): { readonly source: BackupSource; readonly keks: readonly string[] };
  /** Verifies store and log while the node serves. `bytesPerSecond` 0 means 64 MiB. */
  verify(bytesPerSecond: number): AsyncIterable<VerifyProgress>;
  /** The data for metrics. */
  metrics(): NodeMetrics;
  /** Flushes and closes everything. Idempotent. */
  close(): Promise<void>;
}

/** The part of a node that is a member of a cluster. */
interface ServingMember {
  readonly opening: MemberOpening;
  /** Null while the node waits. */
  readonly membership: Membership | null;
  /** The first call of `enter`. */
  readonly entering: Promise<Joined>;
  /** Opens the group again, with the state of another node if necessary. */
  enter(): Promise<Joined>;
  /** Ends `enter`, which then throws NODE_STOPPING. */
  cancel(): void;
}

/** Pause after a failed attempt to enter the cluster again. */
const retryMs = 1000;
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
  private closing: Promise<void> | null = null;
  private readonly lockTimer: NodeJS.Timeout | undefined;

  /**
   * @param group - The only group of the node.
   * @param closers - Close the parts of the node, the last one first.
   * @param complete - The rest of the start, if the disk has no space for it. Until then the node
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
    if (member === null) node.peers.serve(group, replicaCalls);
    if (member?.membership === null) {
      this.joined = member.entering.then((next) => this.serve(next.replica, next.membership));
      this.rejoining = this.joined.catch(() => {});
    } else if (complete === null) this.serve(group, member?.membership ?? null);
    else
      void completeLater(group, complete).then((done) => {
        if (done) this.serve(group, null);
      });
    if (member !== null) member.opening.onGroup = (next) => this.use(next);
    this.lockTimer = this.watchKeks();
  }

  /**
   * A node that waits or has halted also holds its keys, so this timer is not that of the group.
   */
  private watchKeks(): NodeJS.Timeout | undefined {
    const { options, revoked } = this.node;
    if (options.lockWithoutKekMs === undefined) return undefined;
    const lock = new KekLock(() => this.replica.node, options.lockWithoutKekMs, revoked);
    return setInterval(() => lock.tick(), lockTickMs).unref();
  }

  /** Answers clients and operators from this group. */
  private use(group: Replica): void {
    const former: GroupEngine | undefined = this.engine;
    this.replica = group;
    this.engine = group.engine;
    this.engine.serve(former);
  }

  private serve(group: Replica, membership: Membership | null): void {
    this.closers.push(beginServing(group, membership));
    membership?.reopenWith(() => {
      this.rejoining = this.rejoin();
      return this.rejoining;
    });
  }

  /** Opens the group again, with the data of another node if its own is too old. */
  private async rejoin(): Promise<void> {
    const { member, node } = this;
    const policy: RetryPolicy = {
      backoff: retryMs,
      retryIf: () => this.closing === null && !node.stopping(),
      onRetry: (error) => node.alarm("rejoin-failed", error),
    };
    // Only a stop ends the attempts with an error.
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
    return this.keys.rotate(this.node.random.bytes(16).toString("hex"), purpose, 0);
  }

  checkpoint(): Promise<void> {
    return this.engine.checkpoint();
  }

  async takeBase(): Promise<BasePlace> {
    const { backup } = this.replica;
    if (backup === null) throw new StrongroomError("BACKUP_NOT_CONFIGURED");
    return backup.takeBase();
  }

  openBackup(signal: AbortSignal, progress: BackupSource["progress"]) {
    const objects = this.replica.backup?.objects;
    if (objects === undefined) throw new StrongroomError("BACKUP_NOT_CONFIGURED");
    const { kekSet, primitives, scheduler } = this.node;
    const source = { objects, keks: kekSet.keks, primitives, scheduler, signal, progress };
    // Somebody waits in the console, which cannot show an outage.
    return { source: { ...source, retryMs: 8000, warn: () => {} }, keks: [...kekSet.named] };
  }

  verify(bytesPerSecond: number): AsyncIterable<VerifyProgress> {
    return verifyNode(this.replica, bytesPerSecond);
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
    await this.rejoining;
    await closeAll(this.closers);
  }
}
