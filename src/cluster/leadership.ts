/**
 * Follows the log that several nodes share, leads the group when this node's turn comes, and
 * follows again when another node has taken over. All of this happens within one process.
 *
 * Hazards: a deposed leader does not know which of its last entries are in the log. It reads on,
 * and answers each batch according to its entry. A subkey that continues after a lost leadership
 * could repeat a nonce, so each leadership registers a new session, with a new salt.
 * docs/decisions/0092-cluster-node.md.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { withTimeout } from "../base/timeout.ts";
import type { Encryption } from "../control/guards.ts";
import { registerWriter, rotateSoon } from "../key-management/register.ts";
import type { Replica } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";
import { leaveLog } from "./recovery/leave-log.ts";
import { refuseOldCopy } from "./storage-registration.ts";

/** Longest time that a client waits to learn the outcome of a write. */
const outcomeMsMax = 5000;
/** It waits this many failure timeouts, if they are longer. */
const outcomeTimeouts = 2.5;
/** Pause after a failed registration, so that another node can lead. */
const failedPauseMs = 1000;
const pollMs = 1;

export class Leadership {
  /** See `ClusterRole`. The log gives it to each new leader. */
  clockFloorMs = 0;
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private readonly encryption: Encryption;
  private stopping = false;
  /** Counts the leaderships of this node. */
  private term = 0;
  /** The registration of the last leadership. It may still be running after its end. */
  private registering: Promise<void> = Promise.resolve();
  private running: Promise<void> = Promise.resolve();
  /** The last use of `waitedMs`, and the last one after a long pause, on the monotonic clock. */
  private askedMs = 0;
  private resumedMs = 0;

  constructor(replica: Replica, log: ClusterLog, encryption: Encryption) {
    this.replica = replica;
    this.log = log;
    this.encryption = encryption;
    replica.role.follow(this.notLeader());
    log.onChange(() => {
      // The error for writes names the present leader.
      if (replica.state.clientRefusal !== null && replica.state.waitReason === null && !this.ends)
        replica.role.follow(this.notLeader());
    });
  }

  /** True while this node leads and accepts writes. */
  get serves(): boolean {
    return this.log.leads && this.replica.state.notLeader === null;
  }

  /** Resolves when this node has ceased to apply entries. */
  get ended(): Promise<void> {
    return this.running;
  }

  /** Begins to follow the log. Errors halt the group. */
  start(): void {
    this.running = this.run().catch(async (error: Error) => {
      if (this.stopping) return;
      const reason = await leaveLog(this.replica, error, () => this.stopping);
      if (!this.stopping) this.replica.applier.halt(reason);
    });
  }

  private notLeader(): StrongroomError {
    const { leader } = this.log;
    const named = leader === null ? "no node leads now" : `the leader is ${leader.clientAddress}`;
    return new StrongroomError("NODE_NOT_LEADER", named);
  }

  private get ends(): boolean {
    return this.stopping || this.replica.state.haltedBy !== null;
  }

  private async run(): Promise<void> {
    while (!this.ends) {
      await this.replica.applier.follow();
      // Only founders write the first entry, and only a recovery continues a shorter log.
      const { appliedIndex } = this.replica.machine;
      if (appliedIndex === 0 || appliedIndex > this.log.last) throw new StrongroomError("LOG_LOST");
      this.lead();
      await this.log.deposed();
      await this.stepDown();
    }
  }

  /** The log has ended, and no other node can append to it. Registers, then accepts writes. */
  private lead(): void {
    const { replica, log } = this;
    const term = ++this.term;
    const leads = (): boolean => this.term === term && log.leads;
    this.clockFloorMs = log.clockFloorMs;
    // Entries that are not in the log by now can never get there.
    replica.proposer.giveUp(this.notLeader());
    const before = this.registering;
    this.registering = this.register(before, leads).catch(async (error: Error) => {
      if (!leads() || this.stopping) return;
      if (!isStrongroomError(error) || !error.retryable) {
        replica.applier.halt(error);
        return;
      }
      replica.node.alarm("leadership-failed", error);
      await replica.node.scheduler.delay(failedPauseMs);
      if (leads()) await log.resign();
    });
  }

  private async register(before: Promise<void>, leads: () => boolean): Promise<void> {
    const { replica, encryption } = this;
    await before;
    if (!leads()) return;
    if (replica.isBehindKeyring) {
      const { appliedIndex } = replica.node.keeper.document;
      const detail = `it is at log entry ${appliedIndex}, the log ends at ${this.log.last}`;
      throw new StrongroomError("SIDECAR_NEWER", detail);
    }
    const { needed } = replica.storageKeys;
    if (needed !== 0) refuseOldCopy(replica, needed);
    replica.proposer.restart();
    const ended = replica.role.takeOver();
    ended.catch(() => {});
    const purposes = await registerWriter(replica, encryption, leads);
    if (!leads()) return;
    replica.role.lead();
    await replica.role.reportDrop();
    await ended;
    // A halt has its own alarm, and the next leader tries again.
    rotateSoon(replica, purposes).catch(() => {});
  }

  /** Refuses writes, and waits until everything that is durable has been applied. */
  private async stepDown(): Promise<void> {
    const { replica } = this;
    const { applier, node } = replica;
    this.term++;
    replica.role.follow(this.notLeader());
    while (!applier.idle && !this.ends) await node.scheduler.delay(pollMs);
    void this.settle(this.term).catch(() => {});
  }

  /** True if the clients of a write have waited too long for its outcome. */
  get isLate(): boolean {
    return this.waitedMs > Math.max(outcomeMsMax, outcomeTimeouts * this.log.failureTimeoutMs);
  }

  /**
   * How long the oldest write has waited for the log. Read it a few times per second. The count
   * begins again after a long request, because the log's answer could not arrive meanwhile.
   */
  get waitedMs(): number {
    const nowMs = this.replica.node.clock.monotonicMs();
    if (nowMs - this.askedMs > this.log.failureTimeoutMs / 2) this.resumedMs = nowMs;
    this.askedMs = nowMs;
    return nowMs - Math.max(this.replica.proposer.oldestMs, this.resumedMs);
  }

  /** Answers the writes that did not get into the log, once that is certain. */
  private async settle(term: number): Promise<void> {
    const { proposer, machine, node } = this.replica;
    if (!proposer.hasOpenOutcomes) return;
    const last = await this.log.settled();
    // Another node may have applied an entry that the log has lost.
    if (this.log.isLost || last < machine.appliedIndex) proposer.abandon();
    const isOver = (): boolean => this.ends || this.term !== term;
    while (machine.appliedIndex < last && !isOver()) await node.scheduler.delay(pollMs);
    if (!isOver()) proposer.giveUp(this.notLeader());
  }

  /** Lets another node lead, after all writes have been answered. */
  async resign(successor?: string): Promise<void> {
    if (!this.log.leads) return;
    const { replica } = this;
    replica.role.handOver(new StrongroomError("NODE_NOT_LEADER", "this node hands over"));
    await this.drained();
    await replica.backup?.handOver();
    if (this.log.leads) await this.log.resign(successor, replica.guard.steady.follow());
  }

  private async drained(): Promise<void> {
    const { proposer, node, state } = this.replica;
    if (state.haltedBy !== null) return;
    await withTimeout(node.scheduler, outcomeMsMax, proposer.drained());
  }

  /** Ends the membership. Must come before the group stops. */
  async stop(): Promise<void> {
    this.stopping = true;
    const { proposer, node } = this.replica;
    proposer.refuse(new StrongroomError("NODE_STOPPING"));
    if (this.log.leads) await this.drained();
    // This also hands over, but does not wait long for a log that cannot be reached.
    await this.log.close();
    proposer.abandon();
    // An entry may wait for free space in memory, which a full disk never gives.
    await withTimeout(node.scheduler, outcomeMsMax, this.running);
    proposer.giveUp(new StrongroomError("NODE_STOPPING"));
  }
}
