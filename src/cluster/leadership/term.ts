/**
 * Follows the group's log in etcd, leads the group when this node wins an election, and returns to
 * following when another node takes over, all within one process.
 *
 * Five predicates describe the stages of becoming the leader. When a node takes over, they become
 * true in the order of the table. The last three are in `ClusterView`, where each also requires the
 * one in the row above:
 *
 * | Predicate            | True from                         | Is also false                    |
 * |----------------------|-----------------------------------|----------------------------------|
 * | `isElected`          | etcd naming this node             |                                  |
 * | `log.mayAppend`      | the end of the last leader's log  |                                  |
 * | `leads`              | accepting the commands of clients | in a handover; if etcd is silent |
 * | `isRegisteredLeader` | the registration of its session   | after a halt                     |
 * | `isConfirmedLeader`  | a renewal of its lease            | while the lease is overdue       |
 *
 * Hazards: a deposed leader does not know which of its last entries reached the log, so it keeps
 * reading the log, and answers each batch of writes once it knows whether that batch was committed.
 * An encryption key that stayed in use after a loss of leadership could repeat a nonce, so the node
 * derives a new key from a new salt each time that it becomes the leader, and registers it in the
 * log. See docs/design/replication.md#roles.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { RunningTime } from "../../base/running-time.ts";
import { withTimeout } from "../../base/timeout.ts";
import { waitUntil } from "../../base/wait-until.ts";
import type { Encryption } from "../../control/guards.ts";
import { registerWriter, rotateSoon } from "../../key-management/register.ts";
import type { Term } from "../../replica/api/peer-api.ts";
import { whileLogResponds } from "../../replica/propose/while-log-responds.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ClusterLog } from "../../storage/log/cluster-log.ts";
import { leaveLog } from "../recovery/leave-log.ts";
import { refuseOldCopy } from "../storage-registration.ts";

/** The maximum time that a client waits to learn the outcome of a write. */
const outcomeMsMax = 5000;
/**
 * How many failure timeouts a client waits to learn the outcome of a write, if that is longer than
 * `outcomeMsMax`. The failure timeout is the time after which a silent leader is replaced.
 */
const outcomeTimeouts = 2.5;
/**
 * If a newly elected leader fails to register as the log's writer, it waits this long and then
 * resigns, so that another node can take over.
 */
const failedPauseMs = 1000;
const pollMs = 1;
const clockPollMs = 10;

export class Leadership {
  /**
   * The earliest timestamp that this leader may give to new log entries. It is read from the log at
   * each takeover, so that a slow clock cannot bring expired keys back.
   */
  clockFloorMs = 0;
  /** This node's latest period as the leader, or null if it has not led since opening its store. */
  lastTerm: { -readonly [Name in keyof Term]: Term[Name] } | null = null;
  private readonly changed: () => void;
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private readonly encryption: Encryption;
  private stopping = false;
  /** A counter that increases whenever this node becomes the leader or stops being the leader. */
  private term = 0;
  /** The value of `term` when this node last resigned, so that each resignation is logged once. */
  private resignedTerm = -1;
  /**
   * Resolves when this node has finished registering as the log's writer, which each new leader
   * must do. The registration may still be running after the node has lost leadership.
   */
  private registering: Promise<void> = Promise.resolve();
  private running: Promise<void> = Promise.resolve();
  private readonly runningTime: RunningTime;
  /**
   * The progress of the oldest unanswered write: when it was sent to etcd, how many parts of its
   * log entry etcd has stored (a large entry is split), and when etcd stored the latest part.
   */
  private oldest = { sentMs: Infinity, parts: 0, sinceMs: 0 };

  /** @param changed - Called when a period in which this node was the leader has ended. */
  constructor(replica: Replica, log: ClusterLog, encryption: Encryption, changed: () => void) {
    this.changed = changed;
    this.replica = replica;
    this.log = log;
    this.encryption = encryption;
    this.runningTime = new RunningTime(replica.node.clock);
    replica.role.follow(this.notLeader());
    log.onChange(() => {
      // While this node can still append to the log, leave its role alone, because a leader that is
      // handing over must not refuse the writes that it has already accepted.
      if (log.mayAppend) return;
      // Update the error with which writes are refused, so that it names the current leader.
      if (replica.state.clientRefusal !== null && replica.state.waitReason === null && !this.ends)
        replica.role.follow(this.notLeader());
    });
  }

  /** True once this node has won the election, even if it is still catching up with the log. */
  get isElected(): boolean {
    const { mayAppend, leader, self } = this.log;
    return mayAppend || leader?.incarnation === self.incarnation;
  }

  /** Resolves when this node has stopped applying log entries. */
  get ended(): Promise<void> {
    return this.running;
  }

  /** Starts applying the entries of the group's log. Any error in doing so halts this node. */
  start(): void {
    this.running = this.run().catch(async (error: Error) => {
      if (this.stopping) return;
      const reason = await leaveLog(this.replica, error, () => this.stopping);
      if (!this.stopping) this.replica.applier.halt(reason);
    });
  }

  private notLeader(): StrongroomError {
    const { leader } = this.log;
    const named =
      leader === null ? "there is currently no leader" : `the leader is ${leader.clientAddress}`;
    return new StrongroomError("NODE_NOT_LEADER", named);
  }

  private get ends(): boolean {
    return this.stopping || this.replica.state.haltedBy !== null;
  }

  private async run(): Promise<void> {
    while (!this.ends) {
      await this.replica.applier.follow();
      // If the log is empty or ends before this node's last applied entry, etcd has lost it. A
      // leader must not append to such a log, because only the creation of a database or `cluster
      // recover` may start a log.
      const { appliedIndex } = this.replica.machine;
      if (appliedIndex === 0 || appliedIndex > this.log.last) throw new StrongroomError("LOG_LOST");
      this.lead();
      await this.log.deposed();
      await this.stepDown();
    }
  }

  /**
   * Takes over as the leader, once this node has applied the whole log and no other node can
   * append. The node registers as the log's writer, and then accepts writes.
   */
  private lead(): void {
    const { replica, log } = this;
    const term = ++this.term;
    const isCurrent = (): boolean => this.term === term && log.mayAppend;
    this.clockFloorMs = log.clockFloorMs;
    // Fail the writes that are still pending from this node's previous time as the leader, because
    // entries that are not in the log by now will never reach it.
    replica.proposer.giveUp(this.notLeader());
    const before = this.registering;
    this.registering = this.register(before, isCurrent).catch(async (error: Error) => {
      if (!isCurrent() || this.stopping) return;
      if (!isStrongroomError(error) || !error.retryable) {
        replica.applier.halt(error);
        return;
      }
      replica.node.alarm("leadership-failed", error);
      await replica.node.scheduler.delay(failedPauseMs);
      if (isCurrent()) await this.resign("it could not register as the leader");
    });
  }

  private async register(before: Promise<void>, isCurrent: () => boolean): Promise<void> {
    const { replica, encryption } = this;
    await before;
    const knowsTime = (): boolean => !replica.clockGuard.isPending || this.stopping || !isCurrent();
    if (!knowsTime()) await waitUntil(replica.node, { pollMs: clockPollMs }, knowsTime);
    if (!isCurrent()) return;
    if (replica.isBehindKeyring) {
      const { appliedIndex } = replica.node.keeper.document;
      const detail = `it is at log entry ${appliedIndex}, but the log ends at ${this.log.last}`;
      throw new StrongroomError("SIDECAR_NEWER", detail);
    }
    if (replica.storageKeys.needed !== 0) refuseOldCopy(replica);
    const after = replica.machine.appliedIndex;
    replica.proposer.restart();
    const ended = replica.role.takeOver();
    ended.catch(() => {});
    const purposes = await registerWriter(replica, encryption, isCurrent);
    if (!isCurrent()) return;
    this.lastTerm = { after, hasEnded: false, last: null };
    replica.role.lead();
    await replica.role.reportDrop();
    await ended;
    // A failure of this key rotation can be ignored: if it halts the node, that raises an alarm,
    // and the next leader tries the rotation again.
    rotateSoon(replica, purposes).catch(() => {});
  }

  /**
   * Turns a deposed leader into a follower: it refuses new writes, and waits until it has applied
   * all entries that are known to be durable.
   */
  private async stepDown(): Promise<void> {
    const { replica } = this;
    const { applier, node } = replica;
    // Report an unplanned loss of leadership, unless etcd has lost the log, which raises its own
    // alarm.
    if (this.resignedTerm !== this.term && !this.stopping && !this.log.isLost)
      this.report("it has not renewed its lease or appended in time, so check etcd and its disk");
    this.term++;
    replica.role.follow(this.notLeader());
    replica.engine.coldReads.wakeAll();
    await waitUntil(node, { pollMs }, () => applier.idle || this.ends);
    this.endTerm();
    void this.settle(this.term).catch(() => {});
  }

  private endTerm(): void {
    const { lastTerm } = this;
    const { applier, proposer, machine, state } = this.replica;
    if (lastTerm === null || lastTerm.hasEnded) return;
    lastTerm.hasEnded = true;
    const hasAll = applier.idle && !proposer.hasOpenOutcomes && state.haltedBy === null;
    if (hasAll) lastTerm.last = machine.appliedIndex;
    this.changed();
  }

  /** True if the oldest pending write has waited too long for etcd to commit it. */
  get isLate(): boolean {
    return this.waitedMs > Math.max(outcomeMsMax, outcomeTimeouts * this.log.failureTimeoutMs);
  }

  /**
   * How long the oldest pending write has been waiting without etcd storing any of it. Read this a
   * few times per second, because progress is noticed only when it is read. Time in which a long
   * request blocks the node is excluded, because the node cannot process etcd's reply then.
   */
  get waitedMs(): number {
    const nowMs = this.runningTime.read();
    const sentMs = this.replica.proposer.oldestMs;
    const parts = this.log.confirmedParts;
    if (sentMs !== this.oldest.sentMs || parts !== this.oldest.parts)
      this.oldest = { sentMs, parts, sinceMs: nowMs };
    return sentMs === Infinity ? 0 : nowMs - this.oldest.sinceMs;
  }

  /**
   * After this node has lost leadership, fails its pending writes that did not reach the log, as
   * soon as it is certain that they never will.
   */
  private async settle(term: number): Promise<void> {
    const { proposer, machine, node } = this.replica;
    if (!proposer.hasOpenOutcomes) return;
    const last = await this.log.settled();
    // If etcd has lost log entries, the pending writes cannot be reported as failed, because
    // another node may have applied them before the loss.
    if (this.log.isLost || last < machine.appliedIndex) proposer.abandon();
    const isOver = (): boolean => this.ends || this.term !== term;
    await waitUntil(node, { pollMs }, () => machine.appliedIndex >= last || isOver());
    if (!isOver()) proposer.giveUp(this.notLeader());
  }

  /**
   * Waits a limited time for pending writes, hands over leadership, and logs the reason. On a
   * follower, this method does nothing.
   * @param reason - Completes "The node resigns, because …".
   * @param successor - The id of the node process that should lead next. If it is omitted, the
   *   other nodes hold an election.
   */
  async resign(reason: string, successor?: string): Promise<void> {
    const { replica, log } = this;
    if (!this.isElected) return;
    if (this.resignedTerm !== this.term || !log.mayAppend) this.report(reason, successor);
    this.resignedTerm = this.term;
    if (!log.mayAppend) return log.resign(successor);
    const { term } = this;
    const isCurrent = (): boolean => this.term === term && log.mayAppend;
    replica.role.handOver(
      new StrongroomError("NODE_NOT_LEADER", "this node is handing over leadership"),
    );
    const isDrained = await this.drained();
    // Accept no further log entries, because this node would resign before learning whether they
    // were committed.
    if (isCurrent()) replica.proposer.refuse(replica.state.clientRefusal);
    // Wait for pending log entries again, because completing the last one may have caused another
    // to be proposed before new entries were refused.
    if (isDrained) await this.drained();
    await replica.backup?.handOver();
    if (isCurrent()) await log.resign(successor);
  }

  private report(reason: string, successor?: string): void {
    const named = this.log.members.find(({ incarnation }) => incarnation === successor);
    const next = named ? `node ${named.nodeId} takes over` : "an election follows";
    this.replica.node.alarm("leadership-ended", `${reason}; ${next}`);
  }

  /**
   * Resigns because an operator has requested a failover. A node that has just been elected first
   * completes its takeover, because an earlier failover command may have chosen this node. That
   * command would otherwise see no success, and would depose the next leader in order to try again.
   */
  async resignOnRequest(successor?: string): Promise<void> {
    if (!this.log.mayAppend || successor === this.log.self.incarnation) return;
    await withTimeout(this.replica.node.scheduler, outcomeMsMax, this.registering);
    await this.resign("an operator has requested a failover", successor);
  }

  /**
   * Waits for the outcome of this node's pending log entries.
   * @returns false if that takes too long, or if the node had already halted.
   */
  private async drained(): Promise<boolean> {
    const { proposer, node, state } = this.replica;
    if (state.haltedBy !== null) return false;
    const draining = proposer.drained().then(() => true);
    return withTimeout(node.scheduler, outcomeMsMax, draining, () => false);
  }

  /** Leaves the group. This must be called before the node's `Replica` stops. */
  async stop(): Promise<void> {
    this.stopping = true;
    const { proposer, node, storageKeys, state } = this.replica;
    // Let a new leader finish registering as the log's writer, because until then its store cannot
    // flush the entries that it has applied during the takeover.
    if (this.log.mayAppend && !storageKeys.mayWrite && state.haltedBy === null)
      await withTimeout(node.scheduler, outcomeMsMax, this.registering);
    proposer.refuse(new StrongroomError("NODE_STOPPING"));
    if (this.log.mayAppend) await whileLogResponds(this.replica, this.drained());
    // Closing this node's connection to the log also hands over leadership. The call does not wait
    // long if etcd is unreachable.
    await this.log.close();
    proposer.abandon();
    // Wait for the remaining log entries to be applied, but with a timeout: an entry may be waiting
    // for memory, and on a full disk no flush can free any.
    await withTimeout(node.scheduler, outcomeMsMax, this.running);
    proposer.giveUp(new StrongroomError("NODE_STOPPING"));
  }
}
