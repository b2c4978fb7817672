/**
 * Replaces a member's corrupted store with a snapshot from another node.
 *
 * Hazard: a snapshot deletes the store before the new one has arrived, and even a corrupted or
 * outdated store may hold the last good copy of a record. The member therefore keeps its store
 * until another node has verified its own. See docs/decisions/0401-scrubbing-and-repair.md.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { exponentialBackoff, type RetryPolicy, retry } from "../base/retry.ts";
import { waitUntil } from "../base/wait-until.ts";
import { definePeerCall } from "../replica/api/peer-call.ts";
import { neverScrubbed } from "../replica/api/scrub-file.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { Replica } from "../replica/replica.ts";
import { reportCorruption, type Verdict } from "../replica/scrubber.ts";
import type { ClusterLog, Member } from "../storage/log/cluster-log.ts";
import { checksumCodes } from "../storage/store/segments/worker/read-errors.ts";
import { acceptsWrites, type Peer, peersOf } from "./peer-status.ts";
import type { Senders } from "./snapshot/fetch.ts";
import { ReceivedFiles } from "./snapshot/files.ts";

/** A disk that corrupts data twice within this time is failing, and another copy would not help. */
const repairEveryMs = 86_400_000;
const pollMs = (polls: number): number => Math.min(10 * polls, 1000);
/** The pause after the beginning of a repair whose copy fails. */
const attemptBackoff = exponentialBackoff(1000, 3_600_000);
const answerMsMax = 10_000;
/** The longest outage of the other node for which a verification is not given up. */
const outageMsMax = 300_000;
const reportMs = 60_000;
/** How long a verified node may take to apply the last entry of the node that repairs. */
const catchUpMsMax = 10_000;

/**
 * The failures of a start that a copy repairs. A start needs a few records, such as those of the
 * users, and a file system check removes files whose metadata is corrupted.
 */
const openingCodes = [
  ...checksumCodes,
  "STORE_RECORD_DAMAGED",
  "STORE_FILE_MISSING",
  "STORE_MANIFEST_MISSING",
] as const;

/** Starts a verification of the node's store, or reports on it. See `Scrubber.verdictFor`. */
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
 * Has a node verify its store, for as long as it keeps answering.
 * @throws STORE_DAMAGED, and the errors of the call.
 */
async function verifyAt(node: NodeSystem, member: Member, isOver: () => boolean): Promise<void> {
  const id = node.random.public(16).toString("hex");
  const beganMs = node.clock.monotonicMs();
  let reportedMs = beganMs;
  await waitUntil(node, { pollMs }, async () => {
    // A new request would start at the first segment, so an outage may last as long as that costs.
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
 * Asks one node after the other, because a verification takes much of a disk's bandwidth.
 * @returns the first one whose store is intact, or STORE_REPAIR_WAITS.
 */
async function firstIntact(
  node: NodeSystem,
  members: readonly Member[],
  isOver: () => boolean,
): Promise<Member | StrongroomError> {
  const reasons: string[] = [];
  for (const member of members) {
    try {
      await verifyAt(node, member, isOver);
      return member;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      const reason = error.code === "STORE_DAMAGED" ? "its store is corrupted" : error.detail;
      reasons.push(`node ${member.nodeId}: ${reason}`);
    }
  }
  return new StrongroomError("STORE_REPAIR_WAITS", reasons.join(", ") || "none is available");
}

/** STORE_REPAIR_LIMIT if the store was repaired within the last day, and otherwise null. */
function limitOf({ clock, scrubFile }: NodeSystem): StrongroomError | null {
  const { repairedMs } = scrubFile.record;
  if (repairedMs === 0 || Math.abs(clock.nowMs() - repairedMs) >= repairEveryMs) return null;
  const detail = `it was repaired at ${new Date(repairedMs).toISOString()}`;
  return new StrongroomError("STORE_REPAIR_LIMIT", detail);
}

/**
 * Hazard: two members that replace their stores at once leave only one copy of the data. A node
 * that may be receiving a copy therefore goes first, and so does a corrupted one with a lower id.
 * @throws STORE_REPAIR_LIMIT, STORE_REPAIR_WAITS.
 */
function requireTurn(node: NodeSystem, log: ClusterLog, peers: readonly Peer[]): void {
  const limit = limitOf(node);
  if (limit !== null) throw limit;
  for (const { member, status } of peers) {
    // A member that has to wait for a day, or for a new disk, must not hold up the others.
    const problems = [
      status?.writesRefused,
      ...(status?.failingJobs ?? []).map((job) => job.problem),
    ];
    if (problems.some((text) => text?.includes("[STORE_REPAIR_LIMIT]"))) continue;
    const isCorrupted = (status?.scrub?.corruptedSegments ?? 0) > 0;
    const hasJoined = status?.state === "serving" && !status.cluster?.cutOff;
    if (hasJoined && !(isCorrupted && member.nodeId < log.self.nodeId)) continue;
    const reason = isCorrupted ? "is corrupted too, and goes first" : "is not following the log";
    throw new StrongroomError("STORE_REPAIR_WAITS", `node ${member.nodeId} ${reason}`);
  }
}

/** @param resign - Hands over to the member with this incarnation, if this node is the leader. */
export function addStoreRepairJob(
  replica: Replica,
  log: ClusterLog,
  replacement: StoreReplacement,
  resign: (successor: string) => Promise<void>,
): void {
  const { scrubber, state, jobs, node } = replica;
  // `entry-repair.ts` covers a halt in a command, but not one in other work for an entry.
  const isStuck = (): boolean =>
    isStrongroomError(state.haltedBy, "STORE_RECORD_DAMAGED") && replica.entryGuard.remedy === null;
  const isNeeded = (): boolean => scrubber.isCorrupted && (state.fault === null || isStuck());
  const isDue = (): boolean => isNeeded() && replacement.mayBeginRepair;
  const options = { isDue, everyMs: 1000, alarm: "store-repair-waits" } as const;
  jobs.whileServing("store-repair", options, async (signal) => {
    const isOver = (): boolean => signal.aborted || !isNeeded();
    const peers = await peersOf(node, log);
    // A leader hands over even if it is not its turn, so that clients can read every key.
    if (!log.leads) requireTurn(node, log, peers);
    const fit = peers.filter(({ status }) => !log.leads || acceptsWrites(status));
    const members = fit.map(({ member }) => member);
    const source = await firstIntact(node, members, isOver);
    if (isOver()) return;
    if (source instanceof StrongroomError) throw source;
    await resign(source.incarnation);
    // Another member may have begun its repair during the verification.
    requireTurn(node, log, await peersOf(node, log));
    if (isOver()) return;
    node.alarm("store-repairing", `node ${source.nodeId} has verified its store`);
    replacement.beginRepair(source.nodeId);
    await replica.clusterRole.reopen();
  });
}

/** Decides which nodes may replace this node's store, whenever the node opens its group. */
export class StoreReplacement {
  /** The reason why the store does not open. An empty one stands in for it until it is replaced. */
  corruption: StrongroomError | null = null;
  /** True from the decision to repair the store until the new one is complete, or it is kept. */
  isRepair = false;
  private readonly system: NodeSystem;
  /** The node that has verified its store for the repair job, until a copy has been tried. */
  private verified: string | null = null;
  private catchUpUntilMs: number | null = null;
  private failedOpenings = 0;
  private hadData = false;
  /** True if a log entry has needed a corrupted record of the present store. */
  private hasHalted = false;
  /** The repairs that have not finished, and the monotonic time of the next one. */
  private attempts = { count: 0, nextMs: 0 };

  constructor(system: NodeSystem) {
    this.system = system;
  }

  get mayBeginRepair(): boolean {
    return this.system.clock.monotonicMs() >= this.attempts.nextMs;
  }

  /** Makes the next opening of the group copy the store of this node, which has verified it. */
  beginRepair(nodeId: string): void {
    const count = this.attempts.count + 1;
    this.attempts = { count, nextMs: this.system.clock.monotonicMs() + attemptBackoff(count) };
    this.verified = nodeId;
    this.isRepair = true;
    this.catchUpUntilMs = null;
    this.failedOpenings = 0;
  }

  /**
   * Handles a failed opening. Corruption counts once a second attempt has confirmed it.
   * @throws the error, unless a copy would be the remedy.
   */
  openingFailed(error: unknown): void {
    const isCorrupted = isStrongroomError(error, ...openingCodes);
    if (!isCorrupted || this.corruption !== null) throw error;
    if (++this.failedOpenings < 2) return;
    this.failedOpenings = 0;
    this.corruption = error;
    this.isRepair = true;
    reportCorruption(this.system, new StrongroomError("STORE_DAMAGED", error.detail));
  }

  /**
   * Call with a replica that is about to be reopened. If it has halted at a corrupted record, it
   * takes a copy before the scrubber has confirmed anything, which must not hide a failing disk.
   */
  closing({ state: { haltedBy }, scrubber }: Replica): void {
    if (this.hasHalted || !isStrongroomError(haltedBy, "STORE_RECORD_DAMAGED")) return;
    this.hasHalted = true;
    if (scrubber.findings.length === 0)
      reportCorruption(this.system, new StrongroomError("STORE_DAMAGED", haltedBy.detail));
  }

  /** The error with which a node waits whose store does not open. */
  private waitReason(reason: StrongroomError): StrongroomError {
    if (this.corruption === null) return reason;
    const detail = `this node's store does not open: ${this.corruption.detail}; ${reason.detail}`;
    return new StrongroomError(reason.code, detail);
  }

  /**
   * @param members - The nodes whose state contains this node's. There may be none.
   * @param mayKeep - True if the node could also follow the log with its present store.
   * @returns the senders, the reason why there are none, or null to ask again shortly.
   */
  async choose(
    { store, cluster }: Replica,
    members: readonly Member[],
    mayKeep: boolean,
  ): Promise<Senders | StrongroomError | null> {
    const { system, isRepair } = this;
    const hasData = this.corruption !== null || store.durable.appliedIndex > 0;
    this.hadData ||= hasData;
    const isCopy = new ReceivedFiles(system, system.options.dataDir).sender !== "";
    // A store that has just been received holds no last good copy.
    if (!hasData || (!isRepair && (isCopy || members.length === 0)))
      return { members, acceptsCorruption: !isRepair };
    const verified = members.filter(({ nodeId }) => nodeId === this.verified);
    this.catchUpUntilMs ??= system.clock.monotonicMs() + catchUpMsMax;
    const isEarly = system.clock.monotonicMs() < this.catchUpUntilMs;
    if (this.verified !== null && verified.length === 0 && isEarly) return null;
    this.verified = null;
    if (verified.length > 0 || (isRepair && mayKeep))
      return { members: verified, acceptsCorruption: false };
    const isOver = (): boolean => cluster?.isLost === true;
    const limit = this.corruption === null ? null : limitOf(system);
    const source = limit ?? (await firstIntact(system, members, isOver));
    if (source instanceof StrongroomError) return this.waitReason(source);
    return { members: [source], acceptsCorruption: false };
  }

  /** Call when the store is deleted. */
  discarded(): void {
    this.corruption = null;
  }

  /** Call when a snapshot is complete. @param corrupted - The numbers of its corrupted segments. */
  async replaced(corrupted: readonly number[]): Promise<void> {
    const { scrubFile, clock, alarm, audit } = this.system;
    // A node that began without data may have a new disk.
    const earlierMs = this.hadData ? scrubFile.record.repairedMs : 0;
    const isRepaired = this.isRepair || (this.hasHalted && corrupted.length === 0);
    const repairedMs = isRepaired ? Math.floor(clock.nowMs()) : earlierMs;
    await scrubFile.save({ ...neverScrubbed, corrupted, repairedMs });
    this.hasHalted = false;
    if (!isRepaired) return;
    this.isRepair = false;
    this.attempts = { count: 0, nextMs: 0 };
    audit.note({ event: "node", what: "repair" });
    alarm("store-repaired", "the store was replaced by a verified copy");
  }
}
