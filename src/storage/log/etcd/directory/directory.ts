/**
 * Copies the keyring document, the leader and the liveness records of this node's group from its
 * home to the directory. Every node does so, and the leader adds the group's slots. Hazard: a slow
 * node could overwrite newer copies. So it reads the directory before the home, and each write is
 * conditional on the revisions that it has read. See docs/formats/etcd.md.
 * @module
 */

import { crc32 } from "node:zlib";
import { assert } from "../../../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import { withTimeout } from "../../../../base/timeout.ts";
import { TurnQueue } from "../../../../base/turn-queue.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import type {
  CopyPermit,
  DirectoryCondition,
  DirectoryTrust,
  GroupDirectory,
  SlotClaim,
} from "../../cluster-directory.ts";
import { EtcdChannel, type EtcdServers, isFull } from "../client/channel.ts";
import { examine, reclaim } from "../client/maintenance.ts";
import { type EtcdTransaction, type Operation, writtenAt } from "../client/requests.ts";
import type { KeyValue, TransactionResult } from "../client/responses.ts";
import { transactWithRetries } from "../client/retry.ts";
import { GrowingTimeout } from "../client/timeouts.ts";
import { ClusterKeys, type GroupKeys } from "../format/keys.ts";
import { etcdLogDefaults } from "../format/limits.ts";
import { claimSlots } from "./claims.ts";
import { EtcdHome } from "./home.ts";
import { RecordCopies, type Records, recordsMax } from "./records.ts";
import { Rounds } from "./rounds.ts";

export interface DirectoryOptions {
  /** The home of this node's group. */
  readonly servers: EtcdServers;
  /** Defaults to the home. */
  readonly directory?: EtcdServers | undefined;
  /** Prefix of all the cluster's keys, without a trailing slash: `/strongroom/NAME`. */
  readonly root: string;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Number of this node's group. */
  readonly group: number;
  /** Number of groups among which a new cluster divides its slots. */
  readonly count: number;
}

/** What the readers of the directory know about the other groups. */
interface Neighbours {
  /** The interval between copies. */
  pauseMs(): number;
  /** The groups of the cluster of which the directory has no slots. */
  missing(): readonly number[];
  /** See `EtcdGroups.contestant`. */
  contestant(): number | null;
  /** Called after this node has published its slots. */
  published(): void;
}

/** What the leader with this incarnation wants to publish. */
interface Claim {
  readonly slots: string;
  readonly incarnation: string;
  readonly isStandalone: boolean;
}

type Transact = (channel: EtcdChannel, transaction: EtcdTransaction) => Promise<TransactionResult>;
type Snapshot = Awaited<ReturnType<EtcdDirectory["read"]>>;

const timeoutMs = 1500;
/** A typical size of a read, from which the growth of the timeout is derived. */
const readBytes = 20_000;
/**
 * Without limits, a separate directory could exhaust the memory and the CPU of every node. They
 * allow for etcd's largest value, and for all records of the 50 groups that are read together.
 */
const responseLimits = { responseBytesMax: 2 << 20, responseFieldsMax: 40_000 } as const;
/** Below etcd's default limit for operations per transaction. */
export const operationsMax = 100;
/** A shorter outage is not a problem, and a new or emptied directory is filled within this time. */
const graceMs = 10_000;
const compactionMs = 30_000;
/** How long a stopping node tries to remove the copy of its liveness record. */
const lastCopyMs = 500;

const get = (key: Buffer): Operation => ({ kind: "get", key });

function recordsIn(found: readonly KeyValue[], { livenessRecords }: GroupKeys): Records {
  return new Map(found.map((one) => [one.key.toString("latin1", livenessRecords.key.length), one]));
}

export class EtcdDirectory implements GroupDirectory {
  readonly isSeparate: boolean;
  readonly channel: EtcdChannel;
  /** The same as `channel` unless the directory is separate. */
  readonly homeChannel: EtcdChannel;
  document: Buffer | null = null;
  isMarkedRemoved = false;
  /** The number of groups that the cluster started with according to the directory, or 0. */
  count = 0;
  trust: DirectoryTrust | null = null;
  private readonly options: DirectoryOptions;
  private readonly neighbours: Neighbours;
  private readonly keys: ClusterKeys;
  private readonly original: GroupKeys;
  private readonly copied: GroupKeys;
  private readonly records: RecordCopies;
  /** Checksums of the home's addresses. The directory must never supply an address. */
  private readonly homeMarks: readonly string[];
  private readonly rounds: Rounds;
  private readonly turns = new TurnQueue();
  private readonly timeout = new GrowingTimeout(timeoutMs);
  private claim: Claim | null = null;
  private failure: { readonly error: StrongroomError; readonly sinceMs: number } | null = null;
  private rival: string | null = null;
  /** The revision up to which the next compaction discards old values, and when it is due. */
  private compaction = { revision: 0, dueMs: 0 };

  constructor(options: DirectoryOptions, neighbours: Neighbours) {
    const { servers, directory, root, group, scheduler } = options;
    this.options = options;
    this.neighbours = neighbours;
    this.isSeparate = directory !== undefined;
    this.homeChannel = new EtcdChannel(servers);
    const limited = directory && new EtcdChannel({ ...directory, ...responseLimits });
    this.channel = limited ?? this.homeChannel;
    this.keys = new ClusterKeys(root);
    this.original = this.keys.group(group);
    this.copied = this.keys.copyOf(group);
    this.records = new RecordCopies(this.original, this.copied);
    this.homeMarks = servers.endpoints.map((url) => crc32(url).toString(16).padStart(8, "0"));
    this.rounds = new Rounds(scheduler, neighbours.pauseMs, () => this.turns.run(this.round));
  }

  get problem(): StrongroomError | null {
    const { failure, rival, options } = this;
    if (failure !== null && options.clock.monotonicMs() - failure.sinceMs > graceMs)
      return failure.error;
    if (rival === null) return this.trust?.conflict ?? null;
    return new StrongroomError("DIRECTORY_CONFLICT", `node ${rival} is running in another etcd`);
  }

  copy(): Promise<void> {
    return this.rounds.run();
  }

  /** See `ClusterGroups.publish`. */
  publish(slots: string, incarnation: string, isStandalone = false): void {
    const { claim } = this;
    const isSame = claim?.slots === slots && claim.incarnation === incarnation;
    if (isSame && claim.isStandalone === isStandalone) return;
    this.claim = { slots, incarnation, isStandalone };
    void this.copy();
  }

  private readonly attempt: Transact = async (channel, transaction) => {
    const { clock } = this.options;
    const beganMs = clock.monotonicMs();
    try {
      const result = await channel.transact(transaction, this.timeout.msFor(readBytes));
      this.timeout.answered(readBytes, clock.monotonicMs() - beganMs);
      return result;
    } catch (error) {
      // The cap keeps a silent directory from delaying the start of a node for long.
      if (this.timeout.doublings < 4) this.timeout.failed(error);
      throw error instanceof GrpcError ? this.unreachable(channel, error) : error;
    }
  };

  /** Retries for some seconds. @throws DIRECTORY_UNREACHABLE, and LOG_* for the home. */
  readonly transact: Transact = (channel, transaction) =>
    transactWithRetries(channel, this.options, transaction).catch((error) => {
      const isOfDirectory = isStrongroomError(error) && channel !== this.homeChannel;
      throw isOfDirectory ? this.unreachable(channel, error) : error;
    });

  private unreachable(channel: EtcdChannel, cause: Error): StrongroomError {
    const code = channel === this.homeChannel ? "LOG_UNREACHABLE" : "DIRECTORY_UNREACHABLE";
    return new StrongroomError(code, cause.message, { cause });
  }

  private async read(transact: Transact) {
    const { keys, copied, original, options } = this;
    const documentLeaderAndRecords = (of: GroupKeys): Operation[] => [
      get(of.keyring),
      get(of.leader),
      { kind: "get", ...of.livenessRecords, limit: 2 * recordsMax },
    ];
    const start = options.clock.monotonicMs();
    const { ranges, revision } = await transact(this.channel, {
      success: [
        ...documentLeaderAndRecords(copied),
        ...[keys.count, keys.slotsOf(options.group), keys.homeOf(options.group)].map(get),
        { kind: "get", ...keys.removed, keysOnly: true, limit: 1000 },
        get(keys.clusterEnabled),
      ],
    });
    const end = options.clock.monotonicMs();
    const atHome = await transact(this.homeChannel, {
      success: [
        ...documentLeaderAndRecords(original),
        ...(this.isSeparate ? [get(copied.keyring)] : []),
      ],
    });
    const [document, leader, , count, slots, home] = ranges.map(({ found }) => found.at(0));
    const [homeDocument, homeLeader] = atHome.ranges.map(({ found }) => found.at(0)?.value ?? null);
    const originals = recordsIn(atHome.ranges[2].found, original);
    this.records.load(recordsIn(ranges[2].found, copied), originals, { start, end });
    this.document = document?.value ?? null;
    const isRemoved = (group: number): boolean =>
      ranges[6].found.some(({ key }) => key.equals(keys.removalOf(group)));
    this.isMarkedRemoved = isRemoved(options.group);
    const incarnation = /^[0-9a-f]{32}$/.exec(homeLeader?.toString("latin1") ?? "")?.[0] ?? "";
    const leftover = atHome.ranges.at(3)?.found.at(0);
    return {
      revision,
      document,
      leader,
      count,
      slots,
      home,
      isRemoved,
      clusterEnabled: ranges[7].found.at(0),
      homeDocument,
      incarnation,
      leftover,
    };
  }

  private readonly round = async (): Promise<void> => {
    const { trust, claim } = this;
    if (trust === null) return;
    try {
      const seen = await this.read(this.attempt);
      const leads = claim !== null && claim.incarnation === seen.incarnation;
      // The slots may change before this node leads again.
      if (!leads && this.claim === claim) this.claim = null;
      const elsewhere = this.records.foreignMembers;
      const permit = await trust.permit(seen.document?.value ?? null, seen.homeDocument, elsewhere);
      if (this.rounds.isStopped) return;
      this.rival = permit === null ? null : this.records.rival(trust.livenessKeys);
      if (permit !== null) {
        const own = leads && permit.leader ? claim : null;
        await Promise.all([this.copyGroup(seen, permit, own), this.copyRecords(seen, trust)]);
      }
      if (leads) this.maintain(seen.revision, false);
      // Without a leader in this group, etcd may be awaiting the recovery of all of them.
      const problem = seen.incarnation === "" ? null : this.slotsProblem();
      if (problem === null) this.failure = null;
      else this.fail(problem);
      if (permit !== null) await this.updateLeftover(seen, trust);
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      // An unresponsive home or KEK is reported by other alarms.
      if (error.code === "DIRECTORY_UNREACHABLE") this.fail(error);
      if (isFull(error.cause)) this.maintain(0, true);
    }
    if (!this.rounds.isStopped) trust.report(this.problem);
  };

  /** Both conditions are normal for a moment: during a migration, or in a new directory. */
  private slotsProblem(): StrongroomError | null {
    const other = this.neighbours.contestant();
    if (other !== null)
      return new StrongroomError("DIRECTORY_CONFLICT", `group ${other} claims the same slots`);
    const missing = this.neighbours.missing();
    if (missing.length === 0) return null;
    return new StrongroomError("DIRECTORY_INCOMPLETE", `groups ${missing.join(", ")}`);
  }

  private fail(error: StrongroomError): void {
    const { failure, options } = this;
    const isSame = failure?.error.code === error.code;
    this.failure = { error, sinceMs: isSame ? failure.sinceMs : options.clock.monotonicMs() };
  }

  /** Writes everything but the liveness records. @param claim - Null unless this node leads. */
  private async copyGroup(seen: Snapshot, permit: CopyPermit, claim: Claim | null): Promise<void> {
    const { keys, copied, options, trust } = this;
    assert(trust !== null, "a group is copied before its keys are known");
    assert(claim === null || permit.leader, "slots are published without a permit");
    const compare = [
      writtenAt(copied.keyring, seen.document?.modRevision ?? 0),
      writtenAt(copied.leader, seen.leader?.modRevision ?? 0),
    ];
    const success: Operation[] = [];
    const set = (key: Buffer, found: KeyValue | undefined, text: Buffer | string): void => {
      const value = Buffer.from(text);
      if (found?.value.equals(value) === true) return;
      compare.push(writtenAt(key, found?.modRevision ?? 0));
      success.push({ kind: "put", key, value });
    };
    const document = permit.document ? seen.homeDocument : null;
    if (document !== null) set(copied.keyring, seen.document, document);
    if (permit.leader) set(copied.leader, seen.leader, seen.incarnation);
    if (claim !== null) {
      set(keys.slotsOf(options.group), seen.slots, claim.slots);
      const mode = claim.isStandalone ? "no" : "yes";
      // Every group with slots corrects the value, because group 0 may have been removed.
      const isShown = seen.clusterEnabled !== undefined && claim.slots !== "none";
      if (claim.isStandalone || isShown) set(keys.clusterEnabled, seen.clusterEnabled, mode);
      set(keys.homeOf(options.group), seen.home, this.homeMarks.join(" "));
      if (seen.count === undefined)
        set(keys.count, undefined, String(trust.foundingCount || options.count));
      const unmarked = trust.removed.filter((group) => !seen.isRemoved(group));
      for (const group of unmarked.slice(0, operationsMax / 2))
        set(keys.removalOf(group), undefined, "");
    }
    if (success.length === 0) return;
    assert(compare.length <= operationsMax, "a copy does not fit into one transaction");
    const isConditional = ({ key }: Operation) => compare.some((one) => one.key.equals(key));
    assert(success.every(isConditional), "a write could replace a newer copy");
    if (!(await this.attempt(this.channel, { compare, success })).succeeded) {
      // Clients are waiting for the slots of a migration, so the next call of `publish` retries.
      if (claim !== null) this.claim = null;
      return;
    }
    this.document = document ?? this.document;
    if (claim !== null) this.neighbours.published();
  }

  /** A separate transaction, because the nodes compete for these keys, and a slow one loses. */
  private async copyRecords(seen: Snapshot, trust: DirectoryTrust): Promise<void> {
    const changes = this.records.changes(trust.livenessKeys).slice(0, operationsMax);
    if (changes.length === 0) return;
    const compare = changes.map(({ operation, revision }) => writtenAt(operation.key, revision));
    // The permit applies only to the document that was read.
    if (seen.document !== undefined)
      compare.push(writtenAt(this.copied.keyring, seen.document.modRevision));
    await this.attempt(this.channel, { compare, success: changes.map((one) => one.operation) });
  }

  /**
   * A home that was once used as the directory still has a copy of the document, which would
   * preserve retired keys. It is updated rather than deleted, because other nodes may still use it.
   */
  private async updateLeftover(seen: Snapshot, trust: DirectoryTrust): Promise<void> {
    const { leftover, homeDocument: value } = seen;
    if (leftover === undefined || value === null || !trust.supersedes(value, leftover.value))
      return;
    const key = this.copied.keyring;
    await this.attempt(this.homeChannel, {
      compare: [writtenAt(key, leftover.modRevision)],
      success: [{ kind: "put", key, value }],
    });
  }

  /** Discards old values, because a directory that is nobody's home has no other maintenance. */
  private maintain(revision: number, isFull: boolean): void {
    const nowMs = this.options.clock.monotonicMs();
    const { channel, compaction } = this;
    if (!this.isSeparate || nowMs < compaction.dueMs) return;
    this.compaction = { revision, dueMs: nowMs + compactionMs };
    if (!isFull && compaction.revision === 0) return;
    const work = isFull
      ? reclaim(channel, this.keys.count)
      : channel.compact(compaction.revision, compactionMs);
    work.catch((error) => {
      // The next round retries, and `AccessCheck` reports a refusal.
      if (!(error instanceof GrpcError)) throw error;
    });
  }

  async inspect(): Promise<DirectoryCondition> {
    const seen = await this.turns.run(() => this.read(this.transact));
    const { closedFor } = await this.sharedHome(this.options.group).inspect();
    const marks = seen.home?.value.toString("latin1").split(" ") ?? this.homeMarks;
    return {
      document: seen.document?.value ?? null,
      documentKey: this.copied.keyring.toString(),
      foreignMembers: this.records.foreignMembers,
      isRemoved: closedFor === "removal" || seen.isRemoved(this.options.group),
      hasOtherHome: !marks.some((mark) => this.homeMarks.includes(mark)),
      hasMoved: closedFor === "move",
      isBlank: seen.home === undefined && !(await this.hasOtherGroups()),
      isBesideStandalone: this.options.group > 0 && String(seen.clusterEnabled?.value) === "no",
    };
  }

  private async hasOtherGroups(): Promise<boolean> {
    const success = this.keys
      .copiesExcept(this.options.group)
      .map((range): Operation => ({ kind: "get", ...range, limit: 1, keysOnly: true }));
    const { ranges } = await this.transact(this.channel, { success });
    return ranges.some(({ found }) => found.length > 0);
  }

  async groupNumbers(): Promise<number[]> {
    const success: Operation[] = [{ kind: "get", ...this.keys.slots, keysOnly: true }];
    const { ranges } = await this.transact(this.channel, { success });
    return ranges[0].found.flatMap(({ key }) => this.keys.groupIn(key) ?? []);
  }

  claimSlots(choose: (claims: readonly SlotClaim[]) => string): Promise<boolean> {
    const transact = (transaction: EtcdTransaction) => this.transact(this.channel, transaction);
    return claimSlots(transact, this.keys, this.options.group, choose);
  }

  async recordCount(): Promise<number> {
    const key = this.keys.count;
    const value = Buffer.from(String(this.options.count));
    // A full etcd refuses every transaction with a put, even if its comparison fails.
    let result = await this.transact(this.channel, { success: [get(key)] });
    if (result.ranges[0].found.length === 0)
      result = await this.transact(this.channel, {
        compare: [writtenAt(key, 0)],
        success: [{ kind: "put", key, value }, get(key)],
        failure: [get(key)],
      });
    return this.takeCount(result);
  }

  /** Reads the number of groups once, if the directory responds. */
  async readCount(): Promise<void> {
    try {
      this.takeCount(await this.attempt(this.channel, { success: [get(this.keys.count)] }));
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
    }
  }

  private takeCount({ ranges }: TransactionResult): number {
    const found = ranges[0].found.at(0)?.value.toString() ?? "";
    this.count = /^\d{1,5}$/.test(found) ? Number(found) : 0;
    return this.count;
  }

  async markRemoved(group: number): Promise<void> {
    const put = { kind: "put", key: this.keys.removalOf(group), value: Buffer.alloc(0) } as const;
    await this.transact(this.channel, { success: [put] });
  }

  sharedHome(group: number): EtcdHome {
    return new EtcdHome(this.homeChannel, this.keys.group(group), this.options);
  }

  examine(): ReturnType<GroupDirectory["examine"]> {
    return examine(this.channel.servers, this.keys.count, etcdLogDefaults.quotaBytes);
  }

  /** The log must be closed first, so that the last copy removes this node's liveness record. */
  async close(): Promise<void> {
    if (this.trust !== null) await withTimeout(this.options.scheduler, lastCopyMs, this.copy());
    this.rounds.stop();
    this.channel.close();
    this.homeChannel.close();
  }
}
