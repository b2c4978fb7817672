/**
 * Decides how a node joins its group after opening its store: it follows the log, copies another
 * node's data, or waits. A waiting node keeps its store, but neither serves clients nor leads. It
 * reports which log entry it has applied last, so that `cluster recover` can choose to restart the
 * group from its data.
 *
 * Hazard: if etcd has lost log entries, this node's store may be the only copy of acknowledged
 * writes. The store may therefore be replaced only by a copy from a node that has all those writes.
 * Likewise, the node's file of encryption keys is changed only once the log is known to match the
 * store. See docs/design/recovery.md#recovering-a-group.
 * @module
 */

import { assert } from "../../base/assert.ts";
import type { LogIndex } from "../../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import { migratedAt } from "../../control/document.ts";
import { describePosition } from "../../control/positions.ts";
import { askPositions } from "../../replica/api/ask-positions.ts";
import { startsLog } from "../../replica/api/machine-api.ts";
import type { ClusterParts } from "../../replica/api/peer-api.ts";
import type { AdoptionOrder } from "../../replica/api/recovery-api.ts";
import type { Replica } from "../../replica/replica.ts";
import { type ClusterLog, liveOthers, otherLeader } from "../../storage/log/cluster-log.ts";
import type { LogCondition } from "../../storage/log/cluster-recovery.ts";
import { encodeDocument } from "../keyring/document.ts";
import type { Senders } from "../repair/snapshot/fetch.ts";
import type { StoreReplacement } from "../repair/store-repair.ts";
import { planContinuation } from "./first-entries.ts";
import { type GroupDocument, missedPeerKey, offerPeerKey, takeDocument } from "./generation.ts";
import {
  hasLaterPeerKey,
  knownIndex,
  type LogMatch,
  lineageOf,
  matchLog,
  reportLoss,
} from "./log-match.ts";
import { claimRecoveredSlots } from "./slot-check.ts";

/**
 * How a node joins its group: it follows the log, reopens its store, or copies the store of one of
 * the `Senders`. It reopens the store if its encryption keys or the log have changed, or to retry a
 * store that failed to open.
 */
export type Entrance = "follow" | "reopen" | Senders;

const otherCopy = "etcd has another copy of the database, so this data needs a cluster of its own";
const pauseMs = 250;
const stopPollMs = 50;

export class Waiting {
  /**
   * `cluster recover` closes the log to new entries, and each such closure has an id. This field
   * holds that id once this node has applied all the remaining entries that it can, and is
   * otherwise null.
   */
  settledIn: string | null = null;
  /** The index at which a recovery started the log in this etcd, or 0. See `LogCondition.since`. */
  logSince = 0;
  /** Why this node has found the log to be lost, if it has. The text is shown to the operator. */
  lossCause = "";
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  private readonly parts: ClusterParts;
  private readonly shared: GroupDocument;
  private readonly checkBackup: (ignoresBackup: boolean) => Promise<void>;
  private readonly replacement: StoreReplacement;
  private readonly turns = new TurnQueue();
  private logMatch: LogMatch = "continues";
  /**
   * The error that kept this node from applying one of the log's remaining entries while it was
   * waiting for a recovery.
   */
  private stuck: Error | null = null;
  private reported = "";

  /**
   * @param checkBackup - Throws if restarting the group from this node's data is unsafe because of
   *   the backup, for example because the backup has newer writes.
   */
  constructor(
    replica: Replica,
    shared: GroupDocument,
    checkBackup: (ignoresBackup: boolean) => Promise<void>,
    replacement: StoreReplacement,
  ) {
    assert(replica.cluster !== null && replica.node.cluster !== null);
    this.replica = replica;
    this.log = replica.cluster;
    this.parts = replica.node.cluster;
    this.shared = shared;
    this.checkBackup = checkBackup;
    this.replacement = replacement;
  }

  /**
   * Resolves once the node can join its group.
   * @param copyFrom - A log index. Unless it is 0, the node copies the store of another node that
   *   has applied that entry, even if it could catch up from the log.
   * @param onWait - Called each time that the node has to wait.
   * @throws NODE_STOPPING, LOG_ACCESS_DENIED, and errors of this node's disk.
   */
  async entrance(copyFrom: number, onWait: () => void): Promise<Entrance> {
    const { replica } = this;
    for (;;) {
      const found = await this.untilStopped(this.turns.run(() => this.examine(copyFrom)));
      if (found instanceof StrongroomError) {
        this.wait(found);
        onWait();
        if (this.replacement.isRereadDue) return "reopen";
      } else if (found !== null) {
        this.settledIn = null;
        this.log.wait(false);
        // A node that has had to wait reopens its store before it follows the log, because it may
        // have applied entries while waiting, and etcd may have lost the record of its membership.
        return found === "follow" && replica.state.waitReason !== null ? "reopen" : found;
      }
      await replica.node.scheduler.delay(pauseMs);
    }
  }

  /**
   * Waits for `work`, but throws as soon as the node is asked to stop. A read of the log would
   * otherwise delay the shutdown for as long as etcd is not responding.
   */
  private async untilStopped<T>(work: Promise<T>): Promise<T> {
    const { scheduler, stopping } = this.replica.node;
    let isOver = false;
    const ended = work.catch(() => {}).then(() => (isOver = true));
    while (!isOver && !stopping()) await withTimeout(scheduler, stopPollMs, ended);
    if (stopping()) throw new StrongroomError("NODE_STOPPING");
    return work;
  }

  private wait(reason: StrongroomError): void {
    const { replica } = this;
    replica.role.wait(reason);
    this.log.wait(true);
    if (reason.message === this.reported) return;
    this.reported = reason.message;
    if (reason.code === "LOG_LOST" && startsLog(this.parts.machine?.file)) return;
    if (reason.code === "LOG_LOST") replica.node.alarm("recovery-needed", reason);
    else if (reason.code.startsWith("STORE_")) replica.node.alarm("store-repair-waits", reason);
    else if (reason.code === "LOG_REPLACED") replica.node.alarm("history-forked", reason);
    else replica.node.alarm("snapshot-waits", reason);
  }

  /**
   * Compares this node's data with the log once, and decides how the node can join its group.
   * @returns an error if the node has to wait, or null if the comparison must be repeated, for
   *   example because the log has changed in the meantime.
   */
  private async examine(copyFrom: number): Promise<Entrance | StrongroomError | null> {
    const { replica, log } = this;
    const { root } = this.parts;
    const { recovery } = root;
    try {
      await log.refresh();
      const { isLost, last } = log;
      this.logMatch = await matchLog(replica);
      const seen = await recovery.inspect();
      if (seen.isLost !== isLost) return null;
      this.logSince = seen.since;
      // Entries that this node applied while waiting for a recovery are usually only in memory. If
      // the log no longer continues from them, the node reopens its store to discard them.
      const isUnflushed = replica.machine.appliedIndex > replica.store.durable.appliedIndex;
      if (isUnflushed && this.logMatch !== "continues") return "reopen";
      const lineage = lineageOf(seen, replica.node);
      // The contents of a store that does not open are unknown. Do not replace that store while
      // etcd holds a different or recovered database, which may lack some of the store's writes.
      const { corruption } = this;
      if (lineage !== "same" && corruption !== null)
        return new StrongroomError("STORE_REPAIR_UNSAFE", corruption.detail);
      const isApart = this.logMatch === "ahead" || this.logMatch === "fork";
      if (lineage === "foreign" && isApart) return this.forked("etcd has another database");
      // Refuse a log that belongs to another copy of the database, unless `cluster recover` has
      // closed it to writes. The operator may then be replacing the group with a restored backup.
      if (lineage === "copy" && seen.closure === null && this.logMatch !== "continues")
        return this.forked(otherCopy);
      // While the log is lost, any waiting node may have written the group's keyring in etcd, so
      // this node adopts that keyring only if it comes from a recovery.
      if (this.logMatch === "continues" && (!isLost || lineage === "recovered")) {
        const outcome = await takeDocument(replica, this.shared);
        if (outcome === "taken") return "reopen";
        if (outcome === "behind") this.logMatch = "behind";
      }
      if (isLost && lineage === "same") await offerPeerKey(replica, root, seen.document);
      if (isLost) return await this.settle(seen, last);
      if (hasLaterPeerKey(seen, replica.node))
        return this.forked("a recovery has chosen a node that missed the last peer key rotation");
      const lacksKeys = lineage === "same" && last < knownIndex(replica);
      if (this.logMatch !== "ahead" && !lacksKeys) return await this.enter(copyFrom);
      // A recovery always appends a log entry. If the log is empty, this node's data was therefore
      // not discarded by a recovery; instead, etcd has lost its data again.
      if (lineage !== "same" && last > 0) return this.forked("a recovery has chosen another node");
      await reportLoss(replica, recovery);
      return this.lost();
    } catch (error) {
      if (isStrongroomError(error, "LOG_UNREACHABLE", "LOG_TRUNCATED")) return null;
      throw error;
    }
  }

  /** The reason why this node's store does not open, or null if it does. */
  get corruption(): StrongroomError | null {
    return this.replacement.corruption;
  }

  private get held(): string {
    return `this node has ${describePosition(this.replica.position)}`;
  }

  private lost(): StrongroomError {
    const stuck = this.stuck === null ? "" : `, and cannot apply the next: ${this.stuck.message}`;
    const cause = this.lossCause === "" ? "" : `${this.lossCause}; `;
    return new StrongroomError("LOG_LOST", cause + this.held + stuck);
  }

  private forked(cause: string): StrongroomError {
    return new StrongroomError("LOG_REPLACED", `${this.held}; ${cause}`);
  }

  /**
   * While the group waits for a recovery and no node can append, applies the entries that remain in
   * the log, so that the recovery sees everything that this node can contribute.
   */
  private async settle({ closure }: LogCondition, last: LogIndex): Promise<StrongroomError> {
    const { applier, machine } = this.replica;
    // A node whose store does not open runs with an empty placeholder store. It must not report
    // that to a recovery as its data, because the real store may be the newest in the group.
    if (this.corruption !== null) {
      const detail = `the log is lost, and the store does not open: ${this.corruption.detail}`;
      return new StrongroomError("STORE_REPAIR_WAITS", detail);
    }
    if (this.logMatch === "continues" && machine.appliedIndex < last && this.stuck === null) {
      this.replica.role.follow(this.lost());
      await applier.follow(last).catch((error: Error) => {
        if (applier.haltedAt === 0) throw error;
        this.stuck = error;
      });
    }
    this.settledIn = closure;
    return this.lost();
  }

  /**
   * Decides whether this node follows the log, copies another node's store, or waits. It is called
   * only if the log accepts writes and reaches at least as far as this node's last entry.
   */
  private async enter(copyFrom: number): Promise<Entrance | StrongroomError | null> {
    const { log, replica, logMatch, replacement } = this;
    if (logMatch === "fork") return this.forked("the log has a different entry there");
    // A node that has failed to apply an entry prefers to copy another node's store. Without a
    // leader, it is possible that no node has got past that entry, so the node applies it again.
    const prefersCopy = copyFrom === 1 || (copyFrom > 1 && otherLeader(log).length > 0);
    // If a repair was interrupted while copying another node's store, resume the copy instead of
    // replaying the log. A replay would allow the next node to delete its store for a repair, while
    // this node might still be unable to reach the leader and join.
    const resumesCopy = replacement.isInterrupted && otherLeader(log).length > 0;
    const mayKeep = logMatch === "continues" && replacement.corruption === null && !resumesCopy;
    if (mayKeep && !prefersCopy && !replacement.isRepair) return "follow";
    const { position } = replica;
    const { peers } = replica.node;
    const own = replica.node.keeper.document;
    const cutovers = [own, (await this.shared.read()) ?? own].map(migratedAt);
    const indexMin = Math.max(log.first - 1, copyFrom, ...cutovers);
    const answers = (await askPositions(peers, liveOthers(log), [position])).flatMap(
      ({ member, report }) => {
        const isCurrent = report?.follows === true && report.position.index >= indexMin;
        return isCurrent ? [{ member, contains: report.contains[0] }] : [];
      },
    );
    const senders = answers.filter(({ contains }) => contains).map(({ member }) => member);
    const chosen = await replacement.choose(replica, senders, mayKeep);
    if (chosen === null) return null;
    if (!(chosen instanceof StrongroomError) && chosen.members.length > 0) return chosen;
    // A node that has failed at a log entry waits for a copy that is merely delayed, because a
    // replay would fail at the same entry again.
    const isDelayed = isStrongroomError(chosen, "STORE_REPAIR_QUEUED", "STORE_REPAIR_SPACE");
    if (isDelayed && copyFrom > 1) return chosen;
    if (mayKeep) return "follow";
    if (chosen instanceof StrongroomError) return chosen;
    if (answers.length > 0) return this.forked("no other node has it");
    // The etcd that the groups share may say that this group was removed, but that record could be
    // forged. The node therefore keeps waiting. It reports the removal only if its store is empty,
    // because the report might lead an operator to delete the store.
    if (position.index === 0 && this.parts.groups?.directory?.isMarkedRemoved === true)
      return new StrongroomError("GROUP_REMOVED", `group ${this.parts.groups.own}`);
    return new StrongroomError("NODE_NO_SENDER", this.held);
  }

  /**
   * Restarts the group's log from this node's data, after `cluster recover` has chosen this node
   * (see `adoptCall`). The node reopens its store once it sees that the log accepts writes again.
   * @throws RECOVERY_INTERRUPTED, RECOVERY_BACKUP_*, RECOVERY_STILL_WRITING, RECOVERY_SLOTS_DIFFER.
   */
  adopt(order: AdoptionOrder): Promise<void> {
    const { closure, position, generation, replaced, ignoresBackup } = order;
    return this.turns.run(async () => {
      const { replica, shared } = this;
      const { alarm } = replica.node;
      const isUnchanged = replica.position.index === position.index && replica.contains(position);
      if (this.settledIn !== closure || !isUnchanged)
        throw new StrongroomError("RECOVERY_INTERRUPTED");
      await this.checkBackup(ignoresBackup);
      const givenUpSlots = await claimRecoveredSlots(replica, order.givesUpSlots);
      const before = Math.max(generation, (await shared.read())?.generation ?? 0);
      const { entry, keyring } = await planContinuation(replica);
      const { root } = this.parts;
      const kept = { ...keyring, generation: before + 1, ...replaced, givenUpSlots };
      const missed = await missedPeerKey(replica, shared);
      const isHigher = missed > (kept.replacedPeerKey ?? 0);
      const next = isHigher ? { ...kept, replacedPeerKey: missed } : kept;
      const document = encodeDocument(next, root.place, replica.node);
      const index = position.index + 1;
      const keepsEarlier = this.logMatch === "continues";
      const adoption = { closure, index, entry, document, keepsEarlier };
      if (!(await root.recovery.adopt(adoption))) throw new StrongroomError("RECOVERY_INTERRUPTED");
      this.settledIn = null;
      alarm("log-continued", `after ${describePosition(position)}`);
    });
  }
}
