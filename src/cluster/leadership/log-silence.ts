/**
 * Notices that etcd, which holds the log, has stopped answering this leader, and limits how long
 * clients wait for it. It maintains the first two invariants of `../membership.ts`.
 *
 * Example: the leader loses its connection to etcd while a write is in flight. Its lease expires,
 * so `check` reports it as stalled, and new commands wait. Another node may take over in the
 * meantime, and may or may not find the write in the log. After 1.5 failure timeouts without an
 * answer, `check` closes the connection of that write's client. Writes that were not appended
 * yet get CLUSTERDOWN, because they are certain not to be executed. When etcd responds again, the
 * node learns from the log whether it still leads, and applies the write if it is there.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ClusterLog } from "../../storage/log/cluster-log.ts";
import type { Leadership } from "./term.ts";

/**
 * How long a client's write may wait for etcd while the leader cannot renew its lease, as a
 * multiple of `--failure-timeout`.
 */
const answerTimeouts = 1.5;
/**
 * How long the leader's lease may be expired before the leader counts as stalled, as a fraction of
 * `--failure-timeout`. This leaves time to renew the lease after a long request has blocked the
 * main thread.
 */
const renewalShare = 0.1;

export class LogSilence {
  /** True while etcd, which holds the log, leaves this leader's writes unanswered for too long. */
  isLogSilent = false;
  /** When this leader noticed that its lease had expired, or null while the lease is valid. */
  private expiredMs: number | null = null;
  /**
   * True while this leader, by its own clock, has missed the renewal of its lease by more than a
   * grace period. It becomes false again if etcd still renews the lease.
   */
  isExpired = false;
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private readonly leadership: Leadership;
  private readonly changed: () => void;

  /** @param changed - Called after each change of `isLogSilent` or `isExpired`. */
  constructor(replica: Replica, log: ClusterLog, leadership: Leadership, changed: () => void) {
    this.replica = replica;
    this.log = log;
    this.leadership = leadership;
    this.changed = changed;
  }

  /**
   * Limits how long the leader's clients wait while etcd is not responding. Nobody knows whether a
   * write that is waiting for etcd will be executed, so its client is disconnected. New writes are
   * refused in the meantime, because a client that resends its write after each disconnect could
   * have it executed many times.
   */
  check(): void {
    const { replica, log, leadership } = this;
    const answerMsMax = answerTimeouts * log.failureTimeoutMs;
    const waits = leadership.waitedMs > answerMsMax;
    const silent =
      leadership.isLate || (waits && !log.isRenewed && replica.state.isRegisteredLeader);
    // An etcd that has reached its storage quota does not count as unresponsive, because the leader
    // can still serve reads, and holds new writes back instead of sending them to etcd.
    const isLogSilent = silent && !log.space.isFull;
    const isExpired = this.checkRenewal();
    const hasChanged = isLogSilent !== this.isLogSilent || isExpired !== this.isExpired;
    this.isLogSilent = isLogSilent;
    this.isExpired = isExpired;
    // Notify the servers that the leader has stalled before failing any write, because a client
    // that gets an error sends its next command at once.
    if (hasChanged) this.changed();
    if (isLogSilent)
      replica.proposer.abandon(new StrongroomError("CLUSTER_NO_LEADER", "etcd is not responding"));
    else if (silent) replica.proposer.abandon();
  }

  /** @returns true if this node is the leader and etcd has not renewed its lease in time. */
  private checkRenewal(): boolean {
    const { log, replica } = this;
    if (!log.mayAppend || log.isRenewed || log.space.isFull) {
      this.expiredMs = null;
      return false;
    }
    const nowMs = replica.node.clock.monotonicMs();
    this.expiredMs ??= nowMs;
    return nowMs - this.expiredMs >= renewalShare * log.failureTimeoutMs;
  }
}
