/**
 * Decides when a node's store is replaced with a snapshot, which is a copy of another node's store.
 * That is necessary if the store is corrupted or outdated, or if the node cannot apply a log entry.
 *
 * Hazard: the node deletes its store before the snapshot has arrived, and even a corrupted or
 * outdated store may hold the last good copy of a record. The node therefore keeps its store until
 * the sender has verified its own store and has permitted the copy (see `snapshot/turns.ts`). While
 * it waits, the node keeps trying to read its own store, in case the fault was temporary. See
 * docs/design/storage.md#corruption.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../../base/retry.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { neverScrubbed } from "../../replica/files/scrub-file.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Replica } from "../../replica/replica.ts";
import { hasLasted, reportCorruption, type Verdict } from "../../replica/scrubber.ts";
import { type ClusterLog, liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import { isCorruption } from "../../storage/store/segments/worker/read-errors.ts";
import type { Senders } from "./snapshot/fetch.ts";
import { ReceivedFiles } from "./snapshot/files.ts";
import { StoreTurns } from "./snapshot/turns.ts";

/**
 * The minimum time between two repairs of a node's store. A disk that corrupts data twice within
 * this time is failing, so copying the data to it again would not help.
 */
const repairEveryMs = 86_400_000;
const pollMs = (polls: number): number => Math.min(10 * polls, 1000);
/** The minimum time between the starts of two attempts to repair the store, if the first fails. */
const attemptBackoff = exponentialBackoff(1000, 3_600_000);
/** The pause before a store that does not open is tried again. */
const rereadBackoff = exponentialBackoff(5000, 60_000);
const answerMsMax = 10_000;
/** The longest wait for a node that has become unreachable while verifying its store. */
const outageMsMax = 300_000;
const reportMs = 60_000;
/**
 * Before a node's store is replaced with a copy, the sender of that copy must catch up with the
 * node. This limits the wait for it.
 */
const catchUpMsMax = 10_000;

/**
 * Asks a node to check its whole store for corruption, or for the progress or result of a check
 * that it has begun. See `Scrubber.verdictFor`.
 */
export const verifyStoreCall = definePeerCall(
  "verify-store",
  { idempotent: true, timeoutMs: answerMsMax },
  async ({ state, scrubber }: Replica, id: string): Promise<Verdict> => {
    if (!state.isServing || state.fault !== null)
      throw new StrongroomError("STORE_REPAIR_WAITS", "it is not following the log");
    return scrubber.verdictFor(String(id));
  },
);

/**
 * Asks another node to verify its store, and waits for as long as that node keeps answering.
 * @throws STORE_DAMAGED, and the errors of the call.
 */
async function verifyAt(node: NodeSystem, member: Member, isOver: () => boolean): Promise<void> {
  const id = node.random.public(16).toString("hex");
  const beganMs = node.clock.monotonicMs();
  let reportedMs = beganMs;
  await waitUntil(node, { pollMs }, async () => {
    // If the other node becomes unreachable, keep retrying for as long as its verification has
    // already taken, because a new verification would have to start from the beginning.
    const policy: RetryPolicy = {
      backoff: pollMs,
      deadlineMs: Math.min(outageMsMax, node.clock.monotonicMs() - beganMs),
      retryIf: (error) => isStrongroomError(error, "PEER_UNREACHABLE"),
    };
    const verdict = await retry(node, policy, () => {
      if (isOver() || node.stopping()) throw new StrongroomError("NODE_STOPPING");
      return node.peers.atNode(member, verifyStoreCall, id);
    });
    if (verdict === "corrupted") throw new StrongroomError("STORE_DAMAGED");
    if (verdict === "intact") return true;
    if (node.clock.monotonicMs() - reportedMs < reportMs) return false;
    reportedMs = node.clock.monotonicMs();
    const percent = Math.floor(100 * verdict);
    node.alarm("store-repair-waits", `node ${member.nodeId} has verified ${percent}% of its store`);
    return false;
  });
}

/**
 * Finds a node from which this node can copy the store. The nodes are asked one at a time, because
 * each must first verify its store, which takes much of a disk's bandwidth.
 * @param approve - Throws the reason why a node cannot be the sender.
 * @returns the first suitable node, or one of the errors STORE_REPAIR_QUEUED, STORE_REPAIR_SPACE,
 *   STORE_REPAIR_WAITS.
 */
async function firstSender(
  members: readonly Member[],
  approve: (member: Member) => Promise<void>,
): Promise<Member | StrongroomError> {
  const reasons: string[] = [];
  let noSpace: StrongroomError | null = null;
  for (const member of members) {
    try {
      await approve(member);
      return member;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      if (error.code === "STORE_REPAIR_QUEUED") return error;
      if (error.code === "STORE_REPAIR_SPACE") noSpace = error;
      const reason = error.code === "STORE_DAMAGED" ? "its store is corrupted" : error.detail;
      reasons.push(`node ${member.nodeId}: ${reason}`);
    }
  }
  const detail = reasons.join(", ") || "none is available";
  return noSpace ?? new StrongroomError("STORE_REPAIR_WAITS", detail);
}

/** Returns STORE_REPAIR_LIMIT if this node's store was repaired in the last day, or else null. */
function limitOf({ clock, scrubFile }: NodeSystem): StrongroomError | null {
  const { repairedMs } = scrubFile.record;
  if (repairedMs === 0 || Math.abs(clock.nowMs() - repairedMs) >= repairEveryMs) return null;
  const detail = `it was repaired at ${new Date(repairedMs).toISOString()}`;
  return new StrongroomError("STORE_REPAIR_LIMIT", detail);
}

/** The other live nodes, from which a store could be copied. The leader comes last. */
function possibleSenders(log: ClusterLog): Member[] {
  const isLeader = (one: Member): number => Number(one.nodeId === log.leader?.nodeId);
  const others = liveOthers(log).filter(({ nodeId }) => nodeId !== log.self.nodeId);
  return others.sort((one, other) => isLeader(one) - isLeader(other));
}

/**
 * Adds the background job that replaces a corrupted store with a copy from another node. If this
 * node is the leader, the job first waits for it to hand over (see `leadership/succession.ts`).
 */
export function addStoreRepairJob(
  replica: Replica,
  log: ClusterLog,
  replacement: StoreReplacement,
): void {
  const { scrubber, state, jobs, node } = replica;
  // This job skips a node that has halted, because `entry-repair.ts` handles that case.
  const isNeeded = (): boolean => scrubber.isCorrupted && state.fault === null;
  const isDue = (): boolean => isNeeded() && replacement.mayBeginRepair;
  const options = { isDue, everyMs: 1000, alarm: "store-repair-waits" } as const;
  jobs.whileServing("store-repair", options, async (signal) => {
    const isOver = (): boolean => signal.aborted || !isNeeded() || log.mayAppend;
    await waitUntil(
      node,
      { pollMs, deadlineMs: answerMsMax },
      () => signal.aborted || !log.mayAppend,
    );
    if (log.mayAppend) throw new StrongroomError("STORE_REPAIR_WAITS", "none is available to lead");
    const limit = limitOf(node);
    if (limit !== null) throw limit;
    const members = replacement.inOrder(possibleSenders(log));
    const source = await firstSender(members, async (member) => {
      await replacement.turns.check(member, log.self.nodeId);
      await verifyAt(node, member, isOver);
    });
    if (isOver()) return;
    if (source instanceof StrongroomError) throw source;
    // Ask the sender for permission again, because only one node may replace its store at a time,
    // and another may have begun while the sender was verifying its store.
    await replacement.turns.check(source, log.self.nodeId);
    if (!(await scrubber.confirm(signal)) || isOver()) return;
    node.alarm("store-repairing", `node ${source.nodeId} has verified its store`);
    replacement.beginRepair(source.nodeId);
    await replica.clusterRole.reopen();
  });
}

/**
 * Decides, each time that this node opens its store, from which other nodes it may copy a
 * replacement for that store.
 */
export class StoreReplacement {
  /**
   * The reason why this node's store does not open, or null. Until that store has been replaced,
   * the node runs with an empty placeholder store.
   */
  corruption: StrongroomError | null = null;
  /**
   * True from the decision to repair the store until it has been replaced or the repair is
   * cancelled.
   */
  isRepair = false;
  readonly turns: StoreTurns;
  private readonly system: NodeSystem;
  /**
   * The id of the node that has verified its store so that this node can repair its own from it. It
   * is cleared once the copy has been attempted.
   */
  private verified: string | null = null;
  private catchUpUntilMs: number | null = null;
  /** The id of the node from which this node last began to copy a store, or "" after a success. */
  private lastSender = "";
  private failedOpenings = 0;
  private rereadAtMs = 0;
  private hadData = false;
  /** True if the node has halted because a log entry needed a corrupted record of this store. */
  private hasHalted = false;
  /** The repairs begun since the last success, and the earliest monotonic time for the next. */
  private attempts = { count: 0, nextMs: 0 };

  constructor(system: NodeSystem) {
    this.system = system;
    this.turns = new StoreTurns(system);
  }

  /**
   * Orders the nodes from which a store could be copied, so that the one whose last transfer failed
   * is tried last. Even a node with an intact store may be unable to send it, for example because
   * its disk is full.
   */
  inOrder(members: readonly Member[]): Member[] {
    const rank = ({ nodeId }: Member): number => Number(nodeId === this.lastSender);
    return members.toSorted((one, other) => rank(one) - rank(other));
  }

  private get isRebuilding(): boolean {
    return this.system.scrubFile.record.isRebuilding;
  }

  /** True if a repair has deleted this node's store, and the replacement has not fully arrived. */
  get isInterrupted(): boolean {
    return this.isRebuilding && this.turns.state === "no-store";
  }

  get mayBeginRepair(): boolean {
    return this.system.clock.monotonicMs() >= this.attempts.nextMs;
  }

  /**
   * Starts a repair: when this node next reopens its store, it replaces the store with a copy from
   * node `nodeId`, which has just verified its own.
   */
  beginRepair(nodeId: string): void {
    const count = this.attempts.count + 1;
    this.attempts = { count, nextMs: this.system.clock.monotonicMs() + attemptBackoff(count) };
    this.verified = nodeId;
    this.isRepair = true;
    this.catchUpUntilMs = null;
    this.failedOpenings = 0;
  }

  /**
   * Handles a failure to open the store, which counts as corruption only if it happens twice.
   * @throws the error, unless copying another node's store would fix it.
   */
  openingFailed(error: unknown): void {
    if (!isCorruption(error) || this.corruption !== null) throw error;
    if (++this.failedOpenings < 2) return;
    this.corruption = error;
    this.isRepair = true;
    this.rereadAtMs = this.system.clock.monotonicMs() + rereadBackoff(this.failedOpenings - 1);
    if (this.failedOpenings === 2)
      reportCorruption(this.system, new StrongroomError("STORE_DAMAGED", error.detail));
  }

  /**
   * True when it is time to retry opening a store that has failed to open. The fault may be
   * temporary, and may have hit all nodes at once, in which case none of them has a store to copy.
   */
  get isRereadDue(): boolean {
    return this.corruption !== null && this.system.clock.monotonicMs() >= this.rereadAtMs;
  }

  /**
   * Call this after the store has been closed. If a store that failed to open is due for another
   * try, `corruption` is cleared here. Clearing it earlier would make the empty placeholder store,
   * which is still open, look like this node's real data.
   */
  closed(): void {
    if (this.turns.state === "holding") this.turns.end();
    if (!this.isRereadDue) return;
    this.corruption = null;
    this.isRepair = false;
  }

  /**
   * Call this before the store is closed for reopening. It reports the corruption if the node has
   * halted at a corrupted record. Such a node replaces its store before the background verification
   * finds the fault, so a failing disk would otherwise go unnoticed.
   */
  closing({ state: { haltedBy }, scrubber }: Replica): void {
    if (this.hasHalted || !isCorruption(haltedBy) || scrubber.isClear) return;
    this.hasHalted = true;
    if (scrubber.findings.length === 0)
      reportCorruption(this.system, new StrongroomError("STORE_DAMAGED", haltedBy.detail));
  }

  /** Extends the message that says why this node is waiting, if its store also fails to open. */
  private waitReason(reason: StrongroomError): StrongroomError {
    if (this.corruption === null) return reason;
    const detail = `this node's store does not open: ${this.corruption.detail}; ${reason.detail}`;
    return new StrongroomError(reason.code, detail);
  }

  /**
   * Chooses the nodes from which this node may copy a store to replace its own.
   * @param members - The nodes that have all of this node's writes. There may be none.
   * @param mayKeep - True if this node could also follow the log with its present store.
   * @returns the chosen nodes, the reason why there are none, or null to ask again shortly.
   */
  async choose(
    { store, cluster, node }: Replica,
    members: readonly Member[],
    mayKeep: boolean,
  ): Promise<Senders | StrongroomError | null> {
    const { system, isRepair, turns, corruption } = this;
    const hasData = this.corruption !== null || store.durable.appliedIndex > 0;
    this.hadData ||= hasData;
    if (!hasData) turns.state = "no-store";
    const isCopy = new ReceivedFiles(system, system.options.dataDir).sender !== "";
    // An empty store can be replaced without precautions, and so can one that was just copied from
    // another node, because neither holds the last good copy of any record.
    if (!hasData || (!isRepair && (isCopy || members.length === 0))) {
      const fit = await turns.fitting(members, node.identity.id);
      return fit instanceof StrongroomError ? fit : { members: fit, acceptsCorruption: !isRepair };
    }
    const verified = members.filter(({ nodeId }) => nodeId === this.verified);
    this.catchUpUntilMs ??= system.clock.monotonicMs() + catchUpMsMax;
    const isEarly = system.clock.monotonicMs() < this.catchUpUntilMs;
    if (this.verified !== null && verified.length === 0 && isEarly) return null;
    this.verified = null;
    const isVerified = verified.length > 0 || (isRepair && mayKeep);
    const isOver = (): boolean => cluster?.isLost === true;
    const approve = async (member: Member): Promise<void> => {
      if (!isVerified) {
        await turns.check(member, node.identity.id);
        await verifyAt(system, member, isOver);
      }
      await turns.take(member, node.identity.id);
    };
    if (corruption !== null && !hasLasted(corruption, this.failedOpenings - 1))
      return this.waitReason(new StrongroomError("STORE_READ_FAILED", "it will be read again"));
    const limit = corruption === null ? null : limitOf(system);
    const candidates = isVerified ? verified : this.inOrder(members);
    const source = limit ?? (await firstSender(candidates, approve));
    if (source instanceof StrongroomError) return this.waitReason(source);
    this.lastSender = source.nodeId;
    return { members: [source], acceptsCorruption: false };
  }

  /** Call this when the node's store is deleted to make room for a copy from another node. */
  async discarded(): Promise<void> {
    this.corruption = null;
    this.failedOpenings = 0;
    this.turns.state = "no-store";
    if (this.isRepair || this.hasHalted) await this.system.scrubFile.save({ isRebuilding: true });
  }

  /** Call this when the node follows the log with its present store, even an empty one. */
  kept(): void {
    this.isRepair = false;
    this.turns.end();
  }

  /**
   * Call this when the node has joined its group. It records the end of a repair that needed no
   * copy from another node, because the store was rebuilt from the log or became readable again.
   */
  async joined({ state, scrubber }: Replica): Promise<void> {
    if (state.haltedBy !== null) return;
    if (this.isRebuilding) return this.replaced([], "rebuilt from the log");
    if ((this.failedOpenings > 1 || this.hasHalted) && scrubber.isClear)
      this.system.alarm("store-repaired", "the store can be read again");
    this.failedOpenings = 0;
    this.hasHalted = false;
  }

  /**
   * Call this when the store that replaces the old one is complete.
   * @param corrupted - The numbers of the new store's segment files that are corrupted.
   */
  async replaced(corrupted: readonly number[], how = "replaced by a verified copy"): Promise<void> {
    const { scrubFile, clock, alarm, audit } = this.system;
    // A node that started without data may have a new disk, so its earlier repairs no longer count
    // toward the limit of one repair per day.
    const earlierMs = this.hadData ? scrubFile.record.repairedMs : 0;
    const isRepaired = this.isRebuilding && corrupted.length === 0;
    const repairedMs = isRepaired ? Math.floor(clock.nowMs()) : earlierMs;
    await scrubFile.save({ ...neverScrubbed, corrupted, repairedMs });
    this.hasHalted = false;
    this.lastSender = "";
    this.kept();
    if (!isRepaired) return;
    this.attempts = { count: 0, nextMs: 0 };
    audit.note({ event: "node", what: "repair" });
    alarm("store-repaired", `the store was ${how}`);
  }
}
