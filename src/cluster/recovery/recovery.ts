/**
 * Coordinates `cluster recover`, which restarts a group whose log in etcd was lost or rolled back.
 * It runs on the node that the operator has called, in four steps:
 *
 * 1. *Close* the log: mark it in etcd so that no node can lead or append.
 * 2. Wait until no former leader can still be serving reads.
 * 3. Ask each node for its *position*, which identifies the last log entry that it has applied.
 * 4. Restart the log from the data of the node that has all the writes of the others.
 *
 * The recovery advances only when the operator's command polls this node, so it stops when the
 * command does. Nothing is deleted before the last step. See
 * docs/design/recovery.md#recovering-a-group.
 * @module
 */

import type { LogIndex } from "../../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import { activeKey } from "../../control/document.ts";
import { type Position, positionAt } from "../../control/positions.ts";
import { entryHeaderIn } from "../../formats/codec/log-entry.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import { askPositions, type PositionAnswer } from "../../replica/api/ask-positions.ts";
import type {
  AdoptionOrder,
  PositionReport,
  RecoveryNode,
  RecoveryProgress,
  RecoveryRequest,
} from "../../replica/api/recovery-api.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import { statusCall } from "../../replica/status.ts";
import { agreedCopy } from "../../storage/log/agreed-copy.ts";
import type { GroupDirectory } from "../../storage/log/cluster-directory.ts";
import type { ClusterLog, Member } from "../../storage/log/cluster-log.ts";
import type { LogCondition, LogRecovery } from "../../storage/log/cluster-recovery.ts";
import type { DirectoryGuard } from "../groups/directory-guard.ts";
import {
  areOthersSilent,
  type Listing,
  requireKnownCluster,
  requireLatest,
  requireOwnGroup,
} from "./directory-checks.ts";
import { claimedGeneration, lineageOf } from "./log-match.ts";
import type { Waiting } from "./waiting.ts";

interface RecoveryDeps {
  readonly recovery: LogRecovery;
  readonly directory: GroupDirectory | null;
  readonly guard: Pick<DirectoryGuard, "rivalIn">;
  /**
   * Returns the node's current context and its connection to the log. Both are replaced whenever
   * the node reopens its store, so they must not be cached.
   */
  readonly present: () => { readonly node: NodeContext; readonly log: ClusterLog };
  /**
   * True if this group reuses the number of a removed group. The record of that removal, in the
   * etcd that all groups share, then does not apply to this group.
   */
  readonly hasInheritedNumber: () => boolean;
  readonly peers: Peers;
}

/**
 * Tells the node that `cluster recover` has chosen to restart the group's log from its data.
 * @throws RECOVERY_INTERRUPTED if another recovery has started, or the node's last applied entry
 *   has changed, since the node was chosen.
 */
export const adoptCall = definePeerCall(
  "adopt",
  { idempotent: false },
  async ({ waiting }: { readonly waiting: Waiting | null }, order: AdoptionOrder) => {
    if (waiting === null) throw new StrongroomError("RECOVERY_INTERRUPTED");
    await waiting.adopt(order);
  },
);

/**
 * How long a recovery waits for the lease of any former leader to expire, so that no node is still
 * serving reads. A lease lasts at most 30 s, and clocks may drift by 10%.
 */
const readWindowsMs = 33_000;
/**
 * The errors with which the node that a recovery has chosen refuses to restart the log. After one
 * of them, it is certain that the log has not been restarted.
 */
const refusals = [
  "RECOVERY_BACKUP_AHEAD",
  "RECOVERY_BACKUP_UNCHECKED",
  "RECOVERY_SLOTS_DIFFER",
  "RECOVERY_STILL_WRITING",
] as const;
const jobsMax = 16;
/**
 * The highest count of a group's past recoveries that is accepted from the etcd that all groups
 * share. Without a limit, an attacker with a leaked peer key could publish a count that is too
 * large to increment.
 */
const listedGenerationMax = 2 ** 32;

interface Answer extends PositionAnswer {
  readonly report: PositionReport;
}

type Progress = Omit<RecoveryProgress, "isNew">;

/** The state of one run of `cluster recover`, which is kept between the command's polls. */
interface Job {
  /** When the command's first poll arrived, on the monotonic clock. */
  readonly beganMs: number;
  /** The phase that the recovery reported in its most recent reply to the operator. */
  phase: string;
  /**
   * True once this recovery has closed the log to writes, so that a later poll does not close the
   * log again after it has been restarted.
   */
  hasClosed: boolean;
  /**
   * The node that was told to restart the log from its data. It is recorded before the request is
   * sent, because the node may carry out the request even if its reply is lost.
   */
  ordered: { member: Member; progress: Progress } | null;
}

/** What a recovery knows after closing the log to writes, before it compares the nodes' data. */
interface ClosedLog {
  readonly closure: string;
  /** How many recoveries the group has been through according to etcd. See `claimedGeneration`. */
  readonly logGeneration: number;
  readonly listing: Listing | null;
}

const nothing = { leftMs: 0, nodes: [], logLast: 0, chosen: "" } as const;

export class Recovery {
  private readonly deps: RecoveryDeps;
  private readonly turns = new TurnQueue();
  /** The recent runs of `cluster recover` by their request id, least recently used first. */
  private readonly jobs = new Map<string, Job>();
  /**
   * A log that a recovery has closed to writes is marked with an id. This is the last such id that
   * this node has seen, and when the node first saw it. The wait for leases starts at that time.
   */
  private closed = { closure: "", atMs: 0 };

  constructor(deps: RecoveryDeps) {
    this.deps = deps;
  }

  /** Handles one poll from `cluster recover`. See `ClusterMembership.recover`. */
  step(request: RecoveryRequest): Promise<RecoveryProgress> {
    return this.turns.run(async () => {
      const beganMs = this.deps.present().node.clock.monotonicMs();
      const fresh = { beganMs, phase: "", hasClosed: false, ordered: null };
      const job = this.jobs.get(request.id) ?? fresh;
      this.jobs.delete(request.id);
      this.jobs.set(request.id, job);
      if (this.jobs.size > jobsMax) this.jobs.delete(this.jobs.keys().next().value as string);
      const progress = await this.advance(request, job);
      const isNew = progress.phase !== job.phase;
      job.phase = progress.phase;
      return { ...progress, isNew };
    });
  }

  private async advance(request: RecoveryRequest, job: Job): Promise<Progress> {
    const { node, log } = this.deps.present();
    const seen = await this.deps.recovery.inspect();
    const lineage = lineageOf(seen, node);
    if (lineage === "foreign") throw new StrongroomError("RECOVERY_OTHER_DATABASE");
    // A node with a restored copy of the database must never stop the original's log. If the
    // operator has already closed that log to writes, the copy may replace it, but only if `--from`
    // names the node.
    if (lineage === "copy" && (seen.closure === null || request.from === ""))
      throw new StrongroomError("RECOVERY_OTHER_COPY");
    if (seen.hasEntries && !seen.isLost) {
      if (job.ordered !== null) return this.starting(job.ordered);
      if (job.hasClosed || request.from === "") return { ...nothing, phase: "intact" };
    }
    // Check the node id in `--from` before closing the log to writes, so that a typing error cannot
    // stop a cluster.
    if (!job.hasClosed && request.from !== "") requireRunning(log, request.from);
    const listing = await this.consultDirectory(request, seen);
    const closure = await this.deps.recovery.close();
    job.hasClosed = true;
    const logGeneration = claimedGeneration(seen, node);
    return this.choose(request, job, { closure, logGeneration, listing });
  }

  /**
   * Checks that the etcd which all groups share knows of no reason against recovering this group.
   * @throws the errors of `requireOwnGroup` and `GroupDirectory.inspect`.
   */
  private async consultDirectory(request: RecoveryRequest, seen: LogCondition) {
    const { directory, guard } = this.deps;
    if (directory === null) return null;
    const listed = await directory.inspect();
    const { node } = this.deps.present();
    const own = node.keeper.document;
    const isRemoved = listed.isRemoved && !this.deps.hasInheritedNumber();
    const listing = { ...listed, isRemoved, rival: await guard.rivalIn(listed.document, own) };
    const listedGeneration = claimedGeneration({ ...seen, document: listed.document }, node);
    requireOwnGroup(listing, request, {
      lacksLog: !seen.hasEntries || claimedGeneration(seen, node) < listedGeneration,
      isCurrent: claimedGeneration(seen, node) >= own.generation,
      hasClosedCopy: !directory.isSeparate && lineageOf(seen, node) === "copy",
    });
    return listing;
  }

  private leftMs(closure: string): number {
    const { clock, options, cluster } = this.deps.present().node;
    // There is no leader lease to wait for in an etcd that `cluster init` has just created.
    if (cluster?.machine?.file.state === "init") return 0;
    if (closure !== this.closed.closure) this.closed = { closure, atMs: clock.monotonicMs() };
    const endMs = this.closed.atMs + (options.recoveryWaitMs ?? readWindowsMs);
    return Math.max(0, Math.ceil(endMs - clock.monotonicMs()));
  }

  /**
   * Once the log is closed to writes, compares the nodes' data, and tells the chosen node to
   * restart the log.
   */
  private async choose(request: RecoveryRequest, job: Job, closed: ClosedLog): Promise<Progress> {
    const { closure, logGeneration, listing } = closed;
    const isAlone = listing === null || areOthersSilent(listing, job.beganMs);
    const leftMs = this.leftMs(closure);
    const { log } = this.deps.present();
    await log.refresh();
    const all = await askPositions(this.deps.peers, runningNodes(log));
    const nodes = all.map((answer) => describe(answer, closure));
    const progress = { ...nothing, leftMs, nodes, logLast: log.last };
    if (leftMs > 0 || !isAlone) return { ...progress, phase: "closed" };
    const answers = all.filter((one): one is Answer => one.report?.settledIn === closure);
    const counted = nodes.filter(({ state }) => state === "ready").length;
    // Without `--from`, wait for every running node, because a silent one may have the newest data.
    const areEnough = counted >= request.nodes && answers.length === all.length;
    const [newest] = answers.toSorted((a, b) => b.report.position.index - a.report.position.index);
    const named = answers.find(({ member }) => member.nodeId === request.from);
    const chosen = request.from === "" ? (areEnough ? newest : undefined) : named;
    if (chosen === undefined || !log.self.alive) return { ...progress, phase: "positions" };
    const { member, report } = chosen;
    if (report.position.index === 0) throw new StrongroomError("RECOVERY_NO_DATA", member.nodeId);
    const lacksLog = log.last < log.first || logGeneration < report.generation;
    if (listing !== null && lacksLog && report.hasNeighbours) requireKnownCluster(listing, request);
    // The chosen node must normally have the log's last entry. That does not apply if etcd was
    // restored from before an earlier recovery, because the log may then end with entries which
    // that recovery discarded.
    const end = logGeneration < report.generation ? positionAt(0, 0n) : await endOf(log);
    // If the group has moved from another etcd, the chosen node must also have the last entry of
    // the log there. That does not apply if the operator is replacing the group's data.
    const oldEnd = request.replacesGroup && listing?.rival ? undefined : request.oldHomeEnd;
    const ends = oldEnd === undefined || oldEnd.index === 0 ? [end] : [end, oldEnd];
    const objection = request.from === "" ? await this.objection(chosen, answers, ends) : null;
    if (objection !== null) return { ...progress, phase: objection };
    if (!request.acceptsOlder) requireStored(chosen, answers);
    const succession = successionOf(request, answers, closed);
    const starting = { ...progress, phase: "starting", chosen: member.nodeId } as const;
    job.ordered = { member, progress: starting };
    try {
      const { ignoresBackup = false, givesUpSlots } = request;
      const order = {
        closure,
        position: report.position,
        ...succession,
        ignoresBackup,
        givesUpSlots,
      };
      await this.deps.peers.atNode(member, adoptCall, order);
      return starting;
    } catch (error) {
      if (isStrongroomError(error, ...refusals)) job.ordered = null;
      if (!isStrongroomError(error, "RECOVERY_INTERRUPTED", "PEER_UNREACHABLE")) throw error;
      if (error.code === "RECOVERY_INTERRUPTED") job.ordered = null;
      return { ...progress, phase: "positions" };
    }
  }

  /**
   * Returns why the group cannot be restarted from the chosen node's data, or null if it can. The
   * node must have every entry that the other nodes have applied, and the entries in `ends`.
   */
  private async objection(
    { member, report }: Answer,
    answers: readonly Answer[],
    ends: readonly (Position | null)[],
  ): Promise<"fork" | "later-entries" | "positions" | null> {
    if (!ends.every((end) => end !== null)) return "positions";
    // Never choose a node whose log entries are still plaintext if another node has encrypted ones.
    // Plaintext entries are not authenticated, so etcd could have forged them to look newer.
    if (!report.isLogEncrypted && answers.some((one) => one.report.isLogEncrypted)) return "fork";
    const others = [...answers.map((one) => one.report.position), ...ends];
    const [{ report: again }] = await askPositions(this.deps.peers, [member], others);
    if (again?.position.index !== report.position.index) return "positions";
    const lacking = again.contains.indexOf(false);
    if (lacking === -1) return null;
    return lacking >= answers.length ? "later-entries" : "fork";
  }

  /**
   * Reports whether the node that restarted the log has joined the recovered group, which completes
   * the recovery. There is no time limit, because a large store takes long to reopen. The election
   * of a leader is not enough: a node cannot flush until it has joined, so if the node stopped
   * before then, no store would have the entries that the recovery has appended.
   */
  private async starting({ member, progress }: NonNullable<Job["ordered"]>): Promise<Progress> {
    const statusAt = (one: Member) => this.deps.peers.atNode(one, statusCall).catch(() => null);
    const status = await statusAt(member);
    const state = status === null ? "unreachable" : status.state === "halted" ? "halted" : "busy";
    // If the node that restarted the log has failed, another node with the same data may have taken
    // over, so ask the others too.
    const others = state === "busy" ? [] : runningNodes(this.deps.present().log);
    const statuses = [status, ...(await Promise.all(others.map(statusAt)))];
    if (statuses.some(hasJoined)) return { ...progress, phase: "done" };
    const nodes = progress.nodes.map(
      (one): RecoveryNode => (one.nodeId === member.nodeId ? { ...one, state } : one),
    );
    return { ...progress, nodes };
  }
}

/**
 * Refuses a recovery that would lose log entries which a node had applied, but had not flushed to
 * its store when it was killed. Those entries exist only in the previous etcd, which the operator
 * may still have. The check ignores entries that an earlier recovery has discarded. It also ignores
 * entries that are in another node's store, because the operator has seen how far each store goes
 * before choosing a node.
 * @throws RECOVERY_STORES_BEHIND.
 */
function requireStored(chosen: Answer, answers: readonly Answer[]): void {
  const { position, generation } = chosen.report;
  const current = answers.filter(({ report }) => report.hasData && report.generation >= generation);
  const unstored = ({ report: { formerIndex, position } }: Answer): number =>
    formerIndex > position.index ? formerIndex : 0;
  const applied = Math.max(...current.map(unstored));
  if (applied <= position.index) return;
  const detail = `they had applied entry ${applied}, but their data ends at ${position.index}`;
  throw new StrongroomError("RECOVERY_STORES_BEHIND", detail);
}

/** True if the node is serving, and is the leader or can reach it. */
function hasJoined(status: NodeStatus | null): boolean {
  const cluster = status?.state === "serving" ? status.cluster : undefined;
  return cluster !== undefined && cluster.leader !== null && cluster.cutOff === null;
}

/**
 * Determines the number of earlier recoveries (the generation), and which other copy of the group,
 * if any, this recovery replaces.
 * @throws RECOVERY_GROUP_EXISTS.
 */
function successionOf(
  request: RecoveryRequest,
  answers: readonly Answer[],
  { listing, logGeneration }: ClosedLog,
): Pick<AdoptionOrder, "generation" | "replaced"> {
  const generation = Math.max(...answers.map((one) => one.report.generation));
  if (listing?.rival == null) return { generation };
  const ofLog = Number.isFinite(logGeneration) ? logGeneration : 0;
  requireLatest(listing, request, Math.max(generation, ofLog));
  const { kind, document, isAuthentic } = listing.rival;
  const history = kind === "other-copy" ? { replaces: document.historyId } : {};
  if (!isAuthentic) return { generation, replaced: history };
  const replacedPeerKey = activeKey(document, "peer");
  // If the shared etcd lists a later recovery of this same database, and the operator has not asked
  // to replace it, this node has merely missed that recovery. The peer key listed there then
  // remains valid.
  const isReplaced = replacedPeerKey > 0 && (kind === "other-copy" || request.replacesGroup);
  return {
    generation: Math.max(generation, Math.min(document.generation, listedGenerationMax)),
    replaced: isReplaced ? { ...history, replacedPeerKey } : history,
  };
}

/** The live nodes, each listed once. etcd briefly lists a node twice while it reopens its store. */
function runningNodes({ members }: ClusterLog): Member[] {
  const byId = new Map(members.filter(({ alive }) => alive).map((one) => [one.nodeId, one]));
  return [...byId.values()].sort((one, other) => (one.nodeId < other.nodeId ? -1 : 1));
}

function requireRunning(log: ClusterLog, nodeId: string): void {
  const running = runningNodes(log).map((one) => one.nodeId);
  if (running.includes(nodeId)) return;
  throw new StrongroomError("CLUSTER_NODE_UNKNOWN", `${nodeId}; these run: ${running.join(", ")}`);
}

function describe({ member: { nodeId }, report }: PositionAnswer, closure: string): RecoveryNode {
  if (report === null) return { nodeId, ...positionAt(0, 0n), state: "unreachable" };
  const node = { nodeId, ...report.position };
  if (report.settledIn === closure) return { ...node, state: report.hasData ? "ready" : "empty" };
  return { ...node, state: report.haltReason === "" ? "busy" : "halted" };
}

/**
 * Identifies the log's last entry by its index and by the writer's session id in its header.
 * Returns null if the log has changed in the meantime.
 */
async function endOf(log: ClusterLog): Promise<Position | null> {
  const last: LogIndex = log.last;
  if (last < log.first) return positionAt(0, 0n);
  try {
    for await (const read of log.follow(last, last)) {
      // Compare the entry's copies on several etcd members, because a flipped bit in its header
      // would make it look like a write that no node has.
      const copy = await agreedCopy(log, read);
      const { entry } = typeof copy === "string" ? read : copy;
      return positionAt(last, entryHeaderIn(entry)?.session ?? 0n);
    }
  } catch (error) {
    if (!isStrongroomError(error, "LOG_TRUNCATED", "LOG_CLOSED")) throw error;
  }
  return null;
}
