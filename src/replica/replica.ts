/**
 * This node's copy of a group: log, store, state machine, and the parts between them.
 * `node/open-group.ts` creates it. It runs while the node serves, and stops its parts in reverse
 * order.
 * @module
 */

import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { hasCommand } from "../base/feature-level.ts";
import { verifierOf } from "../control/macs.ts";
import type { Position } from "../control/positions.ts";
import { type Proposal, payloadOf } from "../control/start.ts";
import type { ControlState } from "../control/state.ts";
import type { PhysicalKeys } from "../crypto/physical-keys.ts";
import { evictCode, expireCode, expireFieldsCode } from "../formats/codec/batch.ts";
import type { SealedPlace } from "../formats/sealed/place.ts";
import { nativeEntries } from "../platform/native/entries.ts";
import { afterTick } from "../platform/net/after-tick.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { codeToSpec } from "../state/commands/table.ts";
import { Databases } from "../state/keyspace/databases.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import { ResidentSet } from "../state/keyspace/resident/resident.ts";
import { queuesRow } from "../state/keyspace/slots/state.ts";
import { StateMachine } from "../state/machine/machine.ts";
import { type ClusterLog, type Member, otherLeader } from "../storage/log/cluster-log.ts";
import type { GroupLog } from "../storage/log/group-log.ts";
import type { SegmentStore } from "../storage/store/segments/store.ts";
import { askPositions } from "./api/ask-positions.ts";
import type { GroupBackup } from "./api/backup-api.ts";
import { folders, markIncoming } from "./api/data-directory.ts";
import { ApplyLoop, type ApplyObserver } from "./apply/apply-loop.ts";
import { ControlExecutor } from "./apply/control-executor.ts";
import { fetchForEntry } from "./apply/entry-fetch.ts";
import { EntryGuard } from "./apply/entry-guard.ts";
import { ReplayPacing } from "./apply/pacing.ts";
import { describeFailure, reportDrop } from "./dropped-entries.ts";
import { GroupEngine } from "./engine.ts";
import { MemoryLimit } from "./eviction/memory-limit.ts";
import { flushDeletions } from "./flush/deletions.ts";
import { DiskSpace } from "./flush/disk-space.ts";
import { fileSizesOf } from "./flush/file-sizes.ts";
import { Flusher } from "./flush/flusher.ts";
import { type IsReady, PageReclaimer } from "./flush/page-reclaimer.ts";
import { GroupFlush } from "./group-flush.ts";
import type { ClearingDeps } from "./keystate/purge.ts";
import { RequestLog } from "./keystate/request-log.ts";
import { RewriteJobs } from "./keystate/rewrites.ts";
import type { StorageKeyProvider } from "./keystate/storage-keys.ts";
import type { NodeContext } from "./node-context.ts";
import { SharedSpace } from "./prepare/shared-space.ts";
import { ClockGuard } from "./propose/clock-guard.ts";
import type { LogSession } from "./propose/log-session.ts";
import { Proposer } from "./propose/proposer.ts";
import { QueueMaintenance } from "./queue-maintenance.ts";
import { ExpiryCycle } from "./read/active-expiry.ts";
import { BackgroundFetch } from "./read/background-fetch.ts";
import { NodeKeyCatalog } from "./read/key-catalog.ts";
import { MemoryLoader } from "./read/memory-loader.ts";
import { RecordLoader } from "./read/record-loader.ts";
import { BatchReplies, refusalText } from "./reply/batch-replies.ts";
import { CommandTimer } from "./reply/command-timer.ts";
import { CommandBlocks } from "./shared/command-blocks.ts";
import { ErasureRows } from "./shared/erasure-rows.ts";
import { type LeaderReach, notJoined, statusOf } from "./status.ts";

/** Longest time without a commit. */
const idleMsMax = 1_800_000;
/** The keyring file learns of the store's progress at this interval. */
const noteIntervalMs = 60_000;
/**
 * While many keys expire, the next step follows after this pause, or after a longer one. Expiry
 * takes at most a quarter of the time, as in Redis.
 */
const pauseMsMin = 10;
const pauseFactor = 3;
/** Share of dead records at which a segment is compacted while disk space is scarce. */
const scarceDeadShareMin = 0.25;
/** The same while writers wait for space or get errors. */
const urgentDeadShareMin = 0.05;

/** The opened files and keys of a group. */
export type ReplicaDeps = Pick<
  Replica,
  "place" | "control" | "session" | "storageKeys" | "keys" | "store" | "log" | "cluster"
>;

export class Replica implements ApplyObserver {
  readonly node: NodeContext;
  readonly place: SealedPlace;
  readonly control: ControlState;
  readonly session: LogSession;
  readonly storageKeys: StorageKeyProvider;
  readonly keys: PhysicalKeys;
  readonly store: SegmentStore;
  readonly log: GroupLog;
  /** The log as several nodes share it; null for an embedded log. */
  readonly cluster: ClusterLog | null;
  readonly databases: Databases;
  readonly catalog: NodeKeyCatalog;
  readonly executor: ControlExecutor;
  readonly machine: StateMachine;
  readonly flusher: Flusher;
  readonly space: DiskSpace;
  readonly sharedSpace: SharedSpace;
  readonly applier: ApplyLoop;
  readonly entryGuard: EntryGuard;
  readonly blocks: CommandBlocks;
  readonly proposer: Proposer;
  readonly engine: GroupEngine;
  readonly expiry: ExpiryCycle;
  readonly memory: MemoryLimit;
  readonly memoryLoader: MemoryLoader;
  readonly rewrites: RewriteJobs;
  readonly requests = new RequestLog();
  readonly reclaimer: PageReclaimer;
  private readonly reclaiming: BackgroundFetch;
  readonly erasures: ErasureRows;
  readonly queues: QueueMaintenance;
  private readonly pacing: ReplayPacing;
  /** The monotonic time at which the keyring file last learned of the store's progress. */
  private notedMs: number | null = null;
  /** True if the store has the row with the node id. */
  nodeKnown = false;
  readonly guard: ClockGuard;
  /** The error for writes while another node leads; null on the leader. */
  following: StrongroomError | null = null;
  /** The reason why a member of a cluster does not follow the log; null if it does. */
  waits: StrongroomError | null = null;
  /** For a member of a cluster. */
  reach: LeaderReach = notJoined;
  /** Called between entries, at least once after each. */
  readonly afterEntry = new Set<() => void>();
  /** The engine reads it for each write. */
  readonly role: { refusal: CommandError | null } = { refusal: null };
  /** True if the leader refused to register this node, which must apply a key change first. */
  knowsOldKey = false;
  /** Called after each change of `role`. */
  onRole: () => void = () => {};
  /** Closes this group and opens it again, in a cluster. Resolves once the node has joined. */
  reopen: () => Promise<void> = () => Promise.resolve();
  /** Registers a new incarnation of the store of a node that follows. */
  registerStore: () => Promise<void> = () => Promise.resolve();
  /** Resolves once the shared storage of a cluster has the present keyring. For the leader. */
  shareKeyring: () => Promise<void> = () => Promise.resolve();
  /** Null without `--backup`, and until the node serves. */
  backup: GroupBackup | null = null;
  /** The slot migration that this node drives. */
  move: { readonly scannedShare: number } | null = null;
  /** The end of a shared log when this node began to follow it. */
  joinsAt = 0;
  /** Lower limit for the time of new entries, from the log. */
  clockFloorMs = 0;
  phase: "starting" | "serving" | "stopping" = "starting";
  /** True if the command exists at the feature level of the last applied entry. */
  private readonly hasCommand = ({ name }: CommandSpec): boolean =>
    hasCommand(this.node.build, this.control.featureLevel, name);

  /** The reclaimer goes on as soon as its pages are fetched from the disk. */
  private readonly hasPages: IsReady = (look) =>
    this.reclaiming.isReady(look, () => {
      if (this.phase === "serving" && this.applier.haltedBy === null)
        this.reclaimer.step(this.hasPages);
    });

  constructor(node: NodeContext, deps: ReplicaDeps) {
    this.node = node;
    this.pacing = new ReplayPacing(node);
    this.place = deps.place;
    this.control = deps.control;
    this.session = deps.session;
    this.storageKeys = deps.storageKeys;
    this.keys = deps.keys;
    this.store = deps.store;
    this.log = deps.log;
    this.cluster = deps.cluster;
    // The backup may need any entry, until its writer knows the head.
    if (node.destination !== null) deps.log.keep(0);
    const { clock, random, scheduler, alarm, probe, settings } = node;
    const { control, session, keys, store, log } = deps;
    const source = new RecordLoader(store, keys, alarm);
    this.catalog = new NodeKeyCatalog({ store, source, keys });
    const resident = new ResidentSet(source, random.bytes(4).readInt32BE(), nativeEntries);
    if (store.durable.appliedIndex === 0) resident.holds = "all";
    this.databases = new Databases(resident, this.catalog, keys.orderSeed());
    this.reclaimer = new PageReclaimer(this.databases, source, alarm);
    this.reclaiming = new BackgroundFetch(store.fetcher);
    this.executor = this.makeExecutor();
    this.machine = new StateMachine(this.databases, codeToSpec, this.executor, node.scripts);
    const { machine, databases, executor } = this;
    machine.inner.exists = this.hasCommand;
    this.flusher = new Flusher(new GroupFlush(this));
    this.catalog.attach(databases, this.flusher);
    store.compactor.flushDeletions = () => flushDeletions(this);
    const isShared = deps.cluster !== null;
    this.entryGuard = this.makeEntryGuard();
    const guard = this.entryGuard;
    const observed = { machine, state: control, executor, guard, observer: this, isShared };
    this.applier = new ApplyLoop({ log, opener: session, keeper: node.keeper, ...observed });
    log.onWriteError = (error) => this.applier.logFailed(error);
    this.guard = new ClockGuard({
      clock,
      machineMs: () => Math.max(machine.timeMs, this.clockFloorMs),
      ceilingMs: () => (deps.cluster?.leads === true ? deps.cluster.clockCeilingMs : Infinity),
      trusted: () => settings.clock === "trusted",
      alarm,
    });
    this.proposer = new Proposer({
      log,
      clock: this.guard,
      sealer: session,
      applier: this.applier,
      machine,
      flusher: this.flusher,
      defer: (run) => void setImmediate(run),
      probe,
      settings,
    });
    this.blocks = new CommandBlocks(databases.users, this.proposer, () => clock.nowMs());
    const bytesMax = (): number => this.flusher.residentMax;
    this.memoryLoader = new MemoryLoader({ databases, store, source, bytesMax });
    this.space = this.makeSpace();
    this.erasures = new ErasureRows(databases.erasures, this.proposer);
    this.sharedSpace = new SharedSpace(deps.cluster, this.proposer, node.observers);
    this.expiry = new ExpiryCycle(databases, store, source, this.proposer);
    this.memory = this.makeMemoryLimit(source);
    this.engine = this.makeEngine(source);
    const isActive = (): boolean => this.writes && this.hasQueues;
    this.queues = new QueueMaintenance({ node, engine: this.engine, isActive });
    const timer = new CommandTimer({ probe, clock });
    const { keyEvents, blocked } = this.engine;
    const replies = new BatchReplies(this.engine, timer, keyEvents, blocked, node.progress);
    this.applier.attach(this.proposer, replies);
    const flush = (): Promise<void> => this.flusher.flush();
    const parts = { state: control, store, log, clock, scheduler, flush, alarm };
    this.rewrites = new RewriteJobs({ ...parts, ...this.logClearing });
  }

  private makeExecutor(): ControlExecutor {
    const { keystore, keeper, kekSet, macs, scheduler, identity, alarm, stopping } = this.node;
    const { control, session, store, log } = this;
    return new ControlExecutor({
      state: control,
      keystore,
      keeper,
      keks: kekSet.keks,
      verify: verifierOf(macs),
      scheduler,
      nodeId: identity.id,
      alarm,
      stopping,
      retiring: (keyId) => this.checkRetired(keyId),
      // Other nodes may close the old session of a node that does not lead any more.
      session: { isOwn: (id) => this.following === null && id === session.session },
      store,
      log,
    });
  }

  private makeEntryGuard(): EntryGuard {
    const { progress, watchdog, macs, clock, scheduler, stopping, alarm } = this.node;
    return new EntryGuard({
      progress,
      watchdog,
      state: this.control,
      verify: verifierOf(macs),
      budget: this.machine.budget,
      cluster: this.cluster,
      leaderHasApplied: (index) => this.leaderHasApplied(index),
      storedIndex: () => this.store.durable.appliedIndex,
      describe: (failure) => describeFailure(failure, this.blocks),
      clock,
      scheduler,
      stopping,
      alarm,
    });
  }

  /** See `EntryGuardDeps`. */
  async leaderHasApplied(index: number): Promise<boolean> {
    const { cluster, node } = this;
    const peers = node.cluster?.peers;
    if (cluster === null || peers === undefined) return false;
    const ask = (member: Member) => peers.to(member).position([]);
    const answers = await askPositions(otherLeader(cluster), ask, node.scheduler);
    return answers.some(({ report }) => report?.follows === true && report.position.index >= index);
  }

  reportDrop(): Promise<void> {
    return reportDrop(this.node, this.entryGuard, this.blocks);
  }

  private makeSpace(): DiskSpace {
    const { node, log, store, flusher, proposer } = this;
    const { disk, options, clock, alarm } = node;
    return new DiskSpace({
      disk,
      dataDir: options.dataDir,
      reserve: `${options.dataDir}/${folders.reserve}`,
      reserveBytes: fileSizesOf(disk, options).reserveBytes,
      unflushedBytes: () => flusher.pinnedBytes + proposer.bytes,
      reclaimableBytes: () => log.removableBytes,
      preparedBytes: () => log.preparedBytes,
      deadBytes: () => store.stats().deadBytes,
      monotonicMs: () => clock.monotonicMs(),
      changed: (shortage) => {
        log.keepFreeFiles(shortage === "none");
        if (shortage === "short") alarm("disk-full", new StrongroomError("NODE_DISK_FULL"));
      },
    });
  }

  private makeMemoryLimit(source: RecordLoader): MemoryLimit {
    const { databases, store, keys, flusher, machine, proposer, guard, node } = this;
    return new MemoryLimit({
      databases,
      store,
      keys,
      flusher,
      machine,
      proposer,
      source,
      clock: guard.steady,
      scheduler: node.scheduler,
      slots: () => this.engine.slots.table,
      mayEvict: () =>
        this.writes &&
        !this.sharedSpace.isShort &&
        !node.observers.pauseExpiry &&
        this.blocks.refusalOf(evictCode) === null,
      isDiskFull: () => this.space.isShort,
      reclaim: () => this.reclaimer.step(this.hasPages),
    });
  }

  /** True while this node leads, and its own proposals reach the log. */
  private get writes(): boolean {
    const { phase, following, proposer, guard } = this;
    return phase === "serving" && following === null && proposer.refusing === null && guard.sound;
  }

  get hasQueues(): boolean {
    return this.databases.slots.all.has(queuesRow);
  }

  private makeEngine(source: RecordLoader): GroupEngine {
    const { settings, scripts, probe, observers, primitives, shutdown } = this.node;
    return new GroupEngine({
      machine: this.machine,
      proposer: this.proposer,
      applier: this.applier,
      flusher: this.flusher,
      blocks: this.blocks,
      space: this.space,
      sharedSpace: this.sharedSpace,
      role: this.role,
      hasCommand: this.hasCommand,
      log: this.log,
      store: this.store,
      source,
      catalog: this.catalog,
      memoryLoader: this.memoryLoader,
      expiry: this.expiry,
      memory: this.memory,
      clock: this.guard.steady,
      watchdog: this.node.watchdog,
      defer: afterTick,
      settings,
      firstSlots: this.node.cluster?.groups?.firstSlots ?? null,
      scripts,
      probe,
      observers,
      primitives,
      status: () => statusOf(this),
      shutdown,
    });
  }

  /** Starts a due flush first, because a new flush may end the backpressure. */
  applied(): void {
    if (this.afterEntry.size > 0) for (const run of this.afterEntry) run();
    if (this.phase === "serving") {
      if (this.applier.haltedBy === null && !this.machine.midEntry)
        this.reclaimer.keepUp(this.hasPages);
      this.flusher.tick();
    }
    this.engine.progressed();
  }

  next(index: number): Promise<void> {
    const isStarting = this.phase === "starting";
    // A member follows the log before it has joined, and may be stuck in an entry then.
    if (isStarting || index <= this.joinsAt) this.node.replaying(index, this.log.last);
    return this.pacing.before(isStarting);
  }

  get heldEntry(): number {
    return this.phase === "starting" ? this.node.skipping.index : 0;
  }

  get fetch(): ((payload: Buffer) => Promise<void>) | null {
    const { store, engine } = this;
    return store.isCold
      ? (payload) => fetchForEntry(store.fetcher, engine.cold.named, payload)
      : null;
  }

  entryFailed(): void {
    for (const observer of this.node.observers.all) observer.entryFailed?.();
  }

  diskFull(): void {
    this.space.full();
  }

  /** Entries of other nodes wait for the flusher, because their memory is limited, too. */
  room(): Promise<void> | null {
    return this.mustWait ? this.untilRoom() : null;
  }

  private get mustWait(): boolean {
    const { storageKeys } = this;
    if (this.phase !== "serving" || !this.flusher.backpressure) return false;
    return storageKeys.mayWrite || this.awaitsRegistration;
  }

  /**
   * True while the node has keys from a later entry than it has applied. Only that entry proves the
   * history before it, so the node must neither lead nor write its store.
   */
  get isBehindKeyring(): boolean {
    return this.machine.appliedIndex < this.node.keeper.document.appliedIndex;
  }

  /** Without a leader, or with an old key, this node must read on before it can register. */
  private get awaitsRegistration(): boolean {
    const { cluster } = this;
    const leader = cluster?.leader ?? null;
    const isOther = leader?.alive === true && leader.incarnation !== cluster?.self.incarnation;
    return isOther && !this.knowsOldKey && !this.isBehindKeyring;
  }

  private async untilRoom(): Promise<void> {
    while (this.mustWait && this.applier.haltedBy === null) {
      // The node may have been registered meanwhile.
      this.flusher.tick();
      await this.node.scheduler.delay(1);
    }
  }

  /**
   * Called when a key is retired. The leader has checked all live nodes. A node that was away may
   * still have data under the key, which it can no longer read. It gives up its store, and takes
   * the state of another node.
   */
  private checkRetired(keyId: number): void {
    const { disk, options } = this.node;
    const usage = this.store.stats().keys.find((key) => key.keyId === keyId);
    const isUsed = usage !== undefined && usage.records + usage.bytes > 0;
    if (this.following === null || !isUsed) return;
    markIncoming(disk, options.dataDir);
    throw new StrongroomError("NODE_LEFT_BEHIND", `key ${keyId} is retired`);
  }

  get position(): Position {
    return this.control.starts.position(this.machine.appliedIndex);
  }

  /** True if this node has applied the entry at the position, and all entries before it. */
  contains(position: Position): boolean {
    return this.control.starts.contains(this.machine.appliedIndex, position);
  }

  /** Refuses all writes, because another node leads. */
  follow(error: StrongroomError): void {
    this.following = error;
    this.refuseWrites(error);
    this.proposer.refuse(error);
    this.proposer.hold(false);
  }

  /** Refuses new writes of clients. Those that were submitted before continue. */
  refuseWrites(error: StrongroomError): void {
    this.role.refusal = new CommandError(refusalText(error));
    this.onRole();
  }

  /**
   * Accepts writes, which wait until `lead`. Only control entries may be proposed meanwhile.
   * @returns a promise for the end of old waits, which comes before all writes.
   */
  takeOver(): Promise<void> {
    this.proposer.hold(true);
    this.proposer.refuse(null);
    const ended = this.endOldWaits();
    const mayBeAlone = this.node.cluster?.groups?.own === 0 && this.machine.timeMs > 0;
    // A failure is no problem: the next leader tries again.
    this.engine.slots.claim(mayBeAlone).catch(() => {});
    this.role.refusal = null;
    this.onRole();
    return ended;
  }

  /**
   * Ends the waits of clients that are gone: of an earlier process of this node, of an earlier
   * leader, or from before a halt. Call it before any write of a client is proposed, because a push
   * would give its element to a client that nobody can answer.
   * @throws StrongroomError if the log refuses the entry.
   */
  async endOldWaits(): Promise<void> {
    const old = this.machine.waiting.queue.all();
    if (old.length > 0) await this.engine.blocked.endOld(this.node.identity.fullNodeId, old);
  }

  /** Called once this node is registered as the leader. */
  lead(): void {
    assert(this.entryGuard.omittedFrom === 0, "a leader without its verdict in the log");
    this.following = null;
    this.proposer.hold(false);
  }

  /** The reason why a write would be refused now; null if none is known. */
  get writeRefusal(): Error | null {
    const { refusing } = this.proposer;
    const other = refusing === this.following ? null : refusing;
    const own = this.waits ?? other ?? this.space.refusal ?? this.guard.refusal;
    return own ?? this.sharedSpace.refusal;
  }

  halted(error: StrongroomError): void {
    const { haltedAt, haltReason } = this.applier;
    const detail = haltedAt === 0 ? haltReason : `entry ${haltedAt}: ${error.explain()}`;
    if (error.code === "NODE_LEFT_BEHIND") this.node.alarm("left-behind", error, detail);
    else if (error.code === "NODE_RESYNC_NEEDED") this.node.alarm("resync", error, detail);
    else if (error.code !== "NODE_STOPPING" && error !== this.waits)
      this.node.alarm("halted", error, detail);
    if (this.entryGuard.remedy === "restart") this.restartProcess();
    this.proposer.refuse(error);
    this.engine.blocked.fail(refusalText(error));
    this.engine.progressed();
  }

  /** Ends the process, so that the next start drops the failed entry. A library stays halted. */
  private restartProcess(): void {
    const { watchdog } = this.node;
    const kill = (): void => watchdog?.kill();
    // With `everysec`, acknowledged entries may not be on the disk yet.
    if (this.log.untilDurable === undefined) kill();
    else this.log.untilDurable().then(kill, kill);
  }

  /** Periodic work, a few times per second. */
  tick(): void {
    if (this.phase !== "serving") return;
    const { store } = this;
    if (this.applier.haltedBy === null) {
      if (!this.machine.midEntry) this.reclaim();
      this.flusher.tick();
      this.rewrites.tick();
      store.warmer.tick(this.node.clock.monotonicMs());
      store.reader.trimBuffers();
      this.saveSpace();
      this.keepTime();
      this.queues.tick();
      this.noteDurable();
    }
    this.sharedSpace.tick(this.node.clock.monotonicMs());
    // Clients that wait for room continue now, or get an error after a halt.
    this.engine.progressed();
  }

  /** Lets a start after a crash recognize an older copy of store and log. */
  private noteDurable(): void {
    const { keeper, alarm, clock } = this.node;
    const nowMs = clock.monotonicMs();
    this.notedMs ??= nowMs;
    if (nowMs - this.notedMs < noteIntervalMs) return;
    this.notedMs = nowMs;
    const { appliedIndex } = this.store.durable;
    keeper.noteDurable(appliedIndex).catch((error: Error) => alarm("flush-failed", error));
  }

  /** Frees the pages and the memory of deleted data. */
  private reclaim(): void {
    const { eviction, entries } = this.databases.resident;
    this.reclaimer.step(this.hasPages);
    eviction.sweep((keyspace) => this.databases.isLive(keyspace));
    for (const slab of entries.arena.takeIdle()) this.node.disk.releasePages(slab);
  }

  /** Lets the store free space more eagerly while there is little. */
  private saveSpace(): void {
    const { space } = this;
    const { compactor } = this.store;
    space.check();
    const { shortage, roomBytes, backpressure } = space;
    const urgent = space.isShort || backpressure;
    const deadShareMin = urgent ? urgentDeadShareMin : scarceDeadShareMin;
    compactor.setShortage(shortage === "none" ? null : { deadShareMin, roomBytes, urgent });
  }

  /** Expires keys. An idle node also commits the time, for the clock check of its next start. */
  private keepTime(): void {
    const { machine, proposer, expiry, guard } = this;
    // Expired keys that are already proposed would be found again at each tick.
    if (proposer.refusing !== null || proposer.expiring > 0 || !guard.sound) return;
    if (this.sharedSpace.isShort) return;
    const now = Math.max(machine.timeMs, guard.nowMs());
    if (!expiry.busy) this.expire(now);
    const due = now - machine.timeMs >= idleMsMax;
    if (machine.timeMs > 0 && due && proposer.bytes === 0) proposer.expire(0, []);
  }

  /**
   * Deletes all keys and messages that have expired until now, unless this node cannot write.
   * @returns false in that case.
   */
  async deleteExpired(): Promise<boolean> {
    const { machine, proposer, guard, node } = this;
    if (!this.writes) return false;
    for (const _ of this.expiry.pass(Math.max(machine.timeMs, guard.nowMs()))) {
      await node.scheduler.yieldNow();
      while (proposer.expiring > 0 && this.writes) await node.scheduler.delay(1);
      if (!this.writes) return false;
    }
    return this.queues.deleteExpired();
  }

  /** Runs steps of active expiry until few keys are found. */
  private expire(nowMs: number): void {
    const { expiry, guard, node, proposer } = this;
    const begin = guard.monotonicMs();
    const isBlocked = this.blocks.refusalOf(expireCode) ?? this.blocks.refusalOf(expireFieldsCode);
    if (node.observers.pauseExpiry || isBlocked !== null) expiry.busy = false;
    // Keys that are already proposed would be found again.
    else if (proposer.expiring === 0) expiry.step(nowMs);
    const ms = guard.monotonicMs() - begin;
    node.probe.measured("expire-cycle", ms);
    if (!expiry.busy) return;
    void node.scheduler.delay(Math.max(pauseMsMin, ms * pauseFactor)).then(() => {
      const stopped = this.phase !== "serving" || proposer.refusing !== null || !guard.sound;
      if (stopped || this.sharedSpace.isShort) expiry.busy = false;
      else this.expire(Math.max(this.machine.timeMs, guard.nowMs()));
    });
  }

  /** For operations that remove old entries from the log. */
  readonly logClearing: Pick<ClearingDeps, "follows" | "lengthen" | "release"> = {
    release: async () => this.backup?.releaseFiles(),
    follows: () => this.following !== null,
    lengthen: () => {
      if (this.cluster !== null) this.proposer.expire(0, []);
    },
  };

  /** Resolves when the entry's effects are durable. Calls `applied` before the next proposal. */
  propose(
    proposal: Proposal,
    opens: bigint | null,
    applied: () => void = () => {},
  ): Promise<number> {
    const { macs, keeper } = this.node;
    const { control, place } = this;
    const build = (session: bigint, seq: number, previous: Uint8Array): Buffer => {
      const at = { cluster: keeper.document.cluster, group: place.group, session, seq, previous };
      return payloadOf(proposal, at, control, macs);
    };
    return this.proposer.control(opens, build, applied);
  }

  /**
   * Stops serving. When it resolves, every acknowledged write is in the store or in the log.
   * @throws STORE_DISK_FULL if writes are in neither.
   */
  async stop(): Promise<void> {
    if (this.phase === "stopping") return;
    const wasServing = this.phase === "serving";
    this.phase = "stopping";
    this.proposer.refuse(new StrongroomError("NODE_STOPPING"));
    this.sharedSpace.release();
    this.executor.stop();
    await this.space.close();
    await this.proposer.drained();
    this.engine.blocked.fail(refusalText(this.proposer.refusing));
    const isSound = this.applier.haltedBy === null && this.entryGuard.omittedFrom === 0;
    const flushes = wasServing && isSound && this.storageKeys.mayWrite;
    try {
      if (flushes) await this.flusher.flush();
    } catch (error) {
      // The log has the unflushed writes, unless it is lost.
      if (this.waits !== null) throw error;
    } finally {
      await this.flusher.stop();
    }
    // This also waits for the note of the last flush. Without the note, the data is still whole.
    const durableIndex = flushes ? this.store.durable.appliedIndex : 0;
    if (wasServing) await this.node.keeper.noteDurable(durableIndex).catch(() => {});
  }
}
