/**
 * Runs the commands from connections and from the library on one group. Writes go to the proposer,
 * and reads to `read/read-runner.ts`. Memory is limited here, before commands are accepted, because
 * an entry that is already in the log must be applied. The engine knows no command by name: what
 * distinguishes one is declared in its `CommandSpec`.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import { entryBytesFor } from "../base/memory-budget.ts";
import { transactionCode } from "../formats/codec/batch.ts";
import type { Reply } from "../resp/reply.ts";
import type { UserDirectory } from "../state/acl/directory.ts";
import type { Args } from "../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../state/commands/command.ts";
import { transactionRefused } from "../state/commands/errors.ts";
import { loggedArgs } from "../state/commands/scripting/limits.ts";
import { countScripts } from "../state/commands/scripting/stored-scripts.ts";
import { noSubscribers } from "../state/commands/scripting/subscribers.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import type { RequestLimits } from "../state/keyspace/memory-limits.ts";
import type { AccessPolicy } from "../state/keyspace/resident/access.ts";
import type { StateMachine } from "../state/machine/machine.ts";
import type { ReplicatedLog } from "../storage/log/log.ts";
import type { Store } from "../storage/store/store.ts";
import { type Activity, type CommandIdentity, workKind } from "./api/activity.ts";
import type { NodeStatus } from "./api/api.ts";
import type { DiskWait } from "./api/disk-wait.ts";
import type {
  Client,
  DatabaseInfo,
  DataFigures,
  Engine,
  EngineCounters,
  EngineObserver,
  EngineSettings,
  KnownState,
  QueuedCommand,
  Requester,
  SaveStatus,
  ScriptStats,
  WatchScope,
  WatchToken,
} from "./api/engine-api.ts";
import type { Observers } from "./api/observers.ts";
import type { RedisReplicas } from "./api/redis-replicas-api.ts";
import type { UserBarrier } from "./api/user-barrier.ts";
import type { CommandProbe } from "./counters/latency-probe.ts";
import type { MemoryLimit } from "./eviction/memory-limit.ts";
import { FastRequests } from "./fast-requests.ts";
import { type Flusher, fullShare } from "./flush/flusher.ts";
import {
  type AdmissionDeps,
  admitTransaction,
  admitWrite,
  commandErrorOf,
  refuseBlocked,
  refuseOversized,
} from "./prepare/admission.ts";
import { ColdReads } from "./prepare/cold-reads.ts";
import { WritePreloader } from "./prepare/preload.ts";
import type { Proposer } from "./propose/proposer.ts";
import { ReadRunner, type ReadRunnerDeps } from "./read/read-runner.ts";
import { type Token, watchInterrupted } from "./read/watched-keys.ts";
import type { ExpiryCycle } from "./records/active-expiry.ts";
import type { RecordLoader } from "./records/record-loader.ts";
import { BlockedClients } from "./reply/blocked-clients.ts";
import { KeyEventQueue } from "./reply/key-events.ts";
import { GroupIdentity, type IdentityDeps } from "./shared/group-identity.ts";
import { GroupSlots, type InitialSlots } from "./shared/group-slots.ts";
import { copyKnown } from "./shared/known-state.ts";
import { NodeUsers, type UserReplica } from "./shared/node-users.ts";
import { ReplicatedUsers } from "./shared/replicated-users.ts";
import { ReplicatedSettings } from "./shared/shared-settings.ts";
import { saveStatus } from "./status.ts";
import { WatchedTransaction } from "./watched-transaction.ts";

/** Writes wait when more than this many proposed bytes are not yet durable. */
const proposedBytesMax = 32 << 20;
/** That could be over a million short writes, which would delay a handover for many seconds. */
const proposedWritesMax = 100_000;

/** Units of read and dry-run work after which the engine yields to other clients (about 0.1 s). */
const turnUnitsMax = 20_000_000;

/**
 * The multiple of its limit to which the resident set may grow during a command or for pending
 * writes.
 */
const keptShare = 5 / 4;

const transaction: CommandIdentity = { name: "exec", code: transactionCode };

interface EngineDeps extends AdmissionDeps, ReadRunnerDeps {
  readonly machine: StateMachine;
  readonly proposer: Proposer;
  readonly flusher: Flusher;
  readonly log: ReplicatedLog;
  readonly store: Store;
  readonly source: RecordLoader;
  readonly expiry: ExpiryCycle;
  readonly memory: MemoryLimit;
  readonly settings: EngineSettings & RequestLimits & { readonly readMsMax: number };
  /** See `Replica.notePosition`. */
  readonly notePosition: () => Promise<void>;
  readonly initialSlots: InitialSlots;
  readonly identity: IdentityDeps;
  readonly replica: UserReplica;
  readonly status: () => NodeStatus;
  readonly redisReplicas: () => RedisReplicas | null;
  readonly shutdown: () => Promise<void>;
}

export class GroupEngine implements Engine {
  checkpointing = false;
  readonly settings: EngineSettings;
  readonly memoryLimits: Engine["memoryLimits"];
  readonly sharedSettings: ReplicatedSettings;
  /** Set by `serve`. */
  users!: UserDirectory;
  userBarrier!: UserBarrier;
  /** Null until `serve`. */
  nodeUsers: NodeUsers | null = null;
  readonly slots: GroupSlots;
  readonly identity: GroupIdentity;
  readonly probe: CommandProbe;
  readonly observers: Observers;
  readonly activity: Activity;
  readonly keyEvents: KeyEventQueue;
  readonly blocked: BlockedClients;
  private readonly deps: EngineDeps;
  readonly reads: ReadRunner;
  private readonly loader: WritePreloader;
  readonly cold: ColdReads;
  readonly fastPath: FastRequests | null;
  /** The portion of `--cache-bytes` that is assigned to the resident set. */
  private residentMax = 0;
  /** True if a connection is waiting for `ready`. */
  private awaited = false;
  /** What the previous replica knew. */
  private lastKnown: KnownState | null = null;
  /** Counter values at the last CONFIG RESETSTAT. */
  private before = { hits: 0, misses: 0, expired: 0, evicted: 0, limited: 0 };

  constructor(deps: EngineDeps) {
    this.deps = deps;
    this.updateLimit();
    this.settings = deps.settings;
    this.memoryLimits = deps.settings.memory;
    this.sharedSettings = new ReplicatedSettings(deps.machine.databases, deps.proposer);
    this.slots = new GroupSlots(
      deps.machine.databases.slots,
      deps.proposer,
      deps.initialSlots,
      () => {
        this.reads.watched.keepSlots(this.slots.table);
        for (const observer of deps.observers.all) observer.slotsChanged?.();
      },
    );
    this.identity = new GroupIdentity(this.slots, deps.identity);
    this.probe = deps.probe;
    this.observers = deps.observers;
    this.activity = deps.activity;
    this.blocked = new BlockedClients(deps.proposer);
    this.keyEvents = new KeyEventQueue(deps.machine.databases, deps.observers);
    this.keyEvents.bytesMax = this.memoryLimits.temporaryMax;
    const { databases, waiting } = deps.machine;
    this.cold = new ColdReads(databases, deps.store, deps.source, this.keyEvents);
    const { scripts, proposer } = deps;
    this.reads = new ReadRunner(deps, this.cold, this.keyEvents, {
      trim: () => this.trim(),
      turnEnded: () => {
        this.loader.turnUnits = 0;
      },
    });
    this.loader = new WritePreloader(
      databases,
      this.reads.contexts,
      proposer,
      waiting.queue,
      scripts,
      deps.clock,
    );
    this.loader.limits = deps.settings;
    // Admission precedes the check for a blocked command, whose dry run may crash the node.
    deps.memory.growsValue = (...write) =>
      deps.blocks.mayBlock || this.loader.growsValue(...write, this.reads.readTime);
    const { fastPath } = deps.machine;
    this.fastPath = fastPath && new FastRequests(fastPath, deps, this.loader, this.reads);
  }

  /**
   * Starts serving the front ends. Call once the state has been restored from the store.
   * @param former - The engine that has served them until now.
   */
  serve(former: GroupEngine | undefined): void {
    const { machine, proposer, observers, replica } = this.deps;
    const shared = new ReplicatedUsers(machine.databases.users, proposer, this.deps.notePosition);
    this.nodeUsers = former?.nodeUsers ?? new NodeUsers(replica, shared);
    this.userBarrier = this.nodeUsers;
    this.users = this.nodeUsers.directory;
    this.users.hasCommand = (name) => this.deps.hasCommand({ name });
    this.users.onChange = (name) => {
      for (const observer of observers.all) observer.userChanged?.(name);
    };
    observers.onChange = () => {
      this.keyEvents.select();
      this.loader.renames = this.reads.inner.renames = observers.renames;
      const live = observers.all.find(({ subscribers }) => subscribers)?.subscribers ?? null;
      this.loader.channels.live = live;
      this.reads.inner.subscribers = live ?? noSubscribers;
    };
    observers.onChange();
    if (former === undefined) return;
    // Clients keep using this engine after its store has closed, so the rows must be in memory.
    void shared.all;
    void this.slots.rows;
    this.lastKnown = former.known && copyKnown(former.known, this.sharedSettings.names);
    this.setAccessPolicy(former.deps.machine.databases.accesses.policy);
    for (const observer of observers.all) observer.replaced?.(this);
    this.nodeUsers.reopened(replica, shared);
    for (const observer of observers.all) {
      observer.keysChanged?.(null, null);
      // Some clients are still waiting for the previous engine.
      observer.ready?.();
    }
  }

  get hasCaughtUp(): boolean {
    return this.deps.replica.hasCaughtUp;
  }

  get known(): KnownState | null {
    return this.hasCaughtUp ? this : this.lastKnown;
  }

  get databaseCount(): number {
    return this.deps.machine.databases.databaseCount;
  }

  attach(observer: EngineObserver): () => void {
    return this.deps.observers.attach(observer);
  }

  afterChanges(job: () => void): void {
    this.keyEvents.afterChanges(job);
  }

  afterTransaction(job: () => void): void {
    this.keyEvents.afterTransaction(job);
  }

  pendingWrites(): Promise<unknown> | null {
    return this.deps.proposer.quiet ? null : this.blocked.endNone();
  }

  write(
    client: Client,
    spec: CommandSpec,
    db: number,
    args: Args,
    user: string | null = null,
    wait?: DiskWait,
  ): void {
    const outer = this.activity.enterCommand(workKind.dryRun, spec, client.userName);
    try {
      this.writeOne(client, spec, db, args, user, wait);
    } finally {
      this.activity.leave(outer);
    }
  }

  private writeOne(
    client: Client,
    spec: CommandSpec,
    db: number,
    args: Args,
    user: string | null,
    wait?: DiskWait,
  ): void {
    admitWrite(this.deps, spec, db, args);
    refuseOversized(args, entryBytesFor(this.memoryLimits.valueBytesMax));
    if (this.deps.blocks.mayBlock) refuseBlocked(this.deps.blocks, spec.code, client, "ERR ");
    const parsed = spec.parse(args);
    const { search } = this.deps;
    if (spec.changesIndexes && search.takesChange(client, spec, db, args, user, wait)) return;
    if (!search.admitsWrite(spec, db, args, wait)) return;
    if (spec.runsScripts) this.beginScripts(user, "");
    const isReading =
      spec.preload.readsNothing?.(parsed) !== true &&
      this.proposes &&
      !this.loader.skips(spec, parsed, args);
    if (isReading && !this.load(spec, parsed, db, args, wait)) return;
    if (spec.runsScripts) this.deps.proposer.expect(0, this.deps.machine.budget.scriptUnits);
    if (spec.audited !== undefined) this.deps.proposer.audits({ spec, db });
    const logged = this.loggedArgs(client, spec, args, user);
    if (spec.waits === undefined) this.deps.proposer.write(client, spec.code, db, logged);
    else this.blocked.submit(client, spec, db, args);
  }

  /** Loads the records for a write. @returns false if the client must wait for the disk. */
  private load(spec: CommandSpec, parsed: unknown, db: number, args: Args, wait?: DiskWait) {
    const { cold, loader } = this;
    const { turnUnits } = loader;
    let hasLoaded = false;
    if (wait !== undefined) cold.begin(wait);
    try {
      hasLoaded = loader.load(spec, parsed, db, args, this.reads.readTime);
    } catch (error) {
      if (wait === undefined || !cold.hasMissed) throw this.ended(wait, error);
      return this.park(wait, loader.turnUnits - turnUnits, [{ spec, db, args }]);
    }
    if (wait !== undefined) cold.end(wait);
    if (hasLoaded) this.trim();
    return true;
  }

  /** Finishes a command's last attempt. @returns its error. */
  private ended(wait: DiskWait | undefined, error: unknown): unknown {
    if (wait !== undefined) this.cold.end(wait);
    return error;
  }

  private park(...attempt: Parameters<ColdReads["park"]>): false {
    this.cold.park(...attempt);
    this.trim();
    return false;
  }

  /** @param prefix - Precedes the error if the user's scripts are refused. */
  private beginScripts(user: string | null, prefix: string): void {
    if (user !== null && this.reads.inner.permissions.exposesDocumentsTo(user))
      throw commandErrorOf(new StrongroomError("SCRIPT_NEEDS_UPGRADE"), `${prefix}NOPERM `);
    this.loader.user = user;
    this.loader.channels.beginRequest();
    const { machine, catalog } = this.deps;
    // A dry run may happen between the commands of an entry, so each script in the entry sets this
    // again.
    machine.databases.scriptCatalog.indexRecords = catalog.indexRecords;
  }

  /** Adds the arguments that only the log entry has. */
  private loggedArgs(
    { lacksReplicas }: Client,
    spec: CommandSpec,
    args: Args,
    user: string | null,
  ): Args {
    if (!spec.runsScripts && !spec.logsUser) return args;
    const { indexRecords } = this.deps.catalog;
    const isOutOfMemory = this.isOutOfMemory || this.deps.memory.index.isExhausted;
    const subscribers = this.loader.channels.forEntry(args);
    const { renames } = this.observers;
    const limits = { indexRecords, user, lacksReplicas, isOutOfMemory, subscribers, renames };
    return loggedArgs(spec, args, limits);
  }

  get isOutOfMemory(): boolean {
    return this.deps.memory.isExceeded;
  }

  dataSize(): DataFigures {
    const { memory, store, machine } = this.deps;
    return {
      bytes: memory.size.estimate(),
      peakBytes: memory.size.peakBytes,
      indexBytes: store.indexBytes,
      index: memory.index.usage,
      isCached: machine.databases.resident.holds === "all",
    };
  }

  get isTurnLong(): boolean {
    return this.reads.turnUnits + this.loader.turnUnits > turnUnitsMax;
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve));
  }

  noteProgress(): void {
    this.reads.noteProgress();
  }

  /**
   * False after a halt, when nothing more is proposed and every write gets the reason as its reply.
   * A full disk does not count, because it may have space again by the time the write is proposed.
   */
  private get proposes(): boolean {
    return this.deps.state.haltedBy === null;
  }

  blockOf(command: CommandIdentity, userName: string): string | null {
    // A halted node may be unable to read the blocks, and must still answer INFO.
    const refusal = this.proposes ? this.deps.blocks.refusalFor(command, userName) : null;
    return refusal === null ? null : `ERR ${refusal.explain()}`;
  }

  changesNothing(
    client: Requester,
    spec: CommandSpec,
    db: number,
    args: Args,
    wait?: DiskWait,
  ): boolean {
    return (
      spec.changesNothing !== undefined && this.reads.changesNothing(client, spec, db, args, wait)
    );
  }

  read(
    spec: CommandSpec,
    db: number,
    args: Args,
    reply: Reply,
    client: Client | null = null,
    user: string | null = null,
    wait?: DiskWait,
  ): void {
    this.reads.read(spec, db, args, reply, client, user, wait);
  }

  prepareRead(
    client: Requester,
    spec: CommandSpec,
    db: number,
    args: Args,
    user: string | null,
    wait: DiskWait,
  ): void {
    this.reads.prepare(client, spec, db, args, user, wait);
  }

  prefetch(
    buffer: Buffer,
    starts: Int32Array,
    ends: Int32Array,
    databases: Int32Array,
    count: number,
  ): void {
    const { state, machine } = this.deps;
    if (state.haltedBy !== null) return;
    machine.databases.prefetch.prefetch(buffer, starts, ends, databases, count);
  }

  /** Evicts clean entries that were not used recently until the resident set is below its limit. */
  private trim(): void {
    const { machine, proposer, probe, clock } = this.deps;
    const { resident, ids } = machine.databases;
    const { residentMax } = this;
    const { bytes } = resident;
    this.loader.hasRoom = bytes <= residentMax;
    if (bytes <= residentMax) return;
    // Pending writes rely on resident pages. Later ones will not, so the delay lasts only
    // milliseconds.
    if (proposer.keepsPages && bytes <= residentMax * keptShare) return;
    const begin = probe.monitoring ? clock.monotonicMs() : 0;
    resident.evict(residentMax, ids);
    if (begin !== 0) probe.measured("eviction-cycle", clock.monotonicMs() - begin);
  }

  private updateLimit(): void {
    const { databases } = this.deps.machine;
    this.residentMax = this.deps.flusher.residentMax;
    databases.fullBytes = this.residentMax * fullShare;
    databases.resident.pages.keptBytesMax = this.residentMax * keptShare;
  }

  /** Called after each entry and flush. Runs eviction, and lifts the backpressure if possible. */
  progressed(): void {
    this.updateLimit();
    this.trim();
    this.deps.memory.step();
    const { observers } = this;
    if (observers.deferred.length > 0 && !this.mustDefer(true)) observers.resumeDeferred();
    if (!this.awaited || this.overloaded()) return;
    this.awaited = false;
    for (const observer of observers.all) observer.ready?.();
  }

  defersWrite(resume: () => void, ignoresHolds: boolean): boolean {
    const defers = this.mustDefer(ignoresHolds);
    if (defers) this.observers.deferred.push(resume);
    return defers;
  }

  /** A write that will be refused anyway does not wait. */
  private mustDefer(ignoresHolds: boolean): boolean {
    if (this.deps.proposer.refusing !== null) return false;
    return this.overloaded() || (!ignoresHolds && this.observers.isHeld);
  }

  get busy(): boolean {
    const overloaded = this.overloaded();
    if (overloaded) this.awaited = true;
    return overloaded;
  }

  private overloaded(): boolean {
    const { proposer, flusher, space, sharedSpace } = this.deps;
    if (sharedSpace.holds() || proposer.bytes > proposedBytesMax) return true;
    if (proposer.writes > proposedWritesMax) return true;
    if (proposer.refusing !== null) return false;
    if (space.isShort) return space.backpressure;
    return flusher.full || space.backpressure || this.deps.memory.holdsWriters;
  }

  mayRead(client: Client): boolean {
    const { log } = this.deps;
    if (log.mayRead) return true;
    log.barrier().then(
      () => client.readReady(),
      // The log is closed or another node is the leader, so this node cannot answer.
      () => (client.readRefused === undefined ? client.abandon?.() : client.readRefused()),
    );
    return false;
  }

  exec(
    client: Client,
    commands: readonly QueuedCommand[],
    watches: readonly WatchToken[],
    wait?: DiskWait,
  ): void {
    const tokens = watches as readonly Token[];
    if (!commands.some(({ spec }) => isWrite(spec))) {
      this.reads.exec(client, commands, tokens, wait);
      return;
    }
    const guard = tokens.length === 0 ? null : this.guardFor(client, commands, tokens);
    this.writeTransaction(client, commands, guard, wait);
  }

  private guardFor(client: Client, commands: readonly QueuedCommand[], tokens: readonly Token[]) {
    const { table } = this.slots;
    const repeat = (): void => {
      if (this.defersWrite(repeat, false)) return;
      try {
        // The front end has checked the commands against the slots that the group had at the time.
        const hasLostSlot = this.slots.table?.some((owns, slot) => !owns && table?.[slot] !== 0);
        if (hasLostSlot === true || this.deps.state.clientRefusal !== null)
          throw watchInterrupted();
        this.writeTransaction(client, commands, guard);
      } catch (error) {
        this.failTransaction(client, error);
      }
    };
    const guard = new WatchedTransaction(this.reads.watched, tokens, () => this.deps.defer(repeat));
    return guard;
  }

  private failTransaction(client: Client, error: unknown): void {
    if (!(error instanceof CommandError)) this.observers.failed(error);
    const text = error instanceof CommandError ? error.message : "ERR internal error";
    client.failed?.(null, text);
    if (!client.closed) client.reply.error(text);
    client.completed(1);
  }

  private writeTransaction(
    client: Client,
    commands: readonly QueuedCommand[],
    guard: WatchedTransaction | null,
    wait?: DiskWait,
  ): void {
    const outer = this.activity.enterCommand(workKind.dryRun, transaction, client.userName);
    try {
      this.writeMany(client, commands, guard, wait);
    } finally {
      this.activity.leave(outer);
    }
  }

  /** The equivalent of `write` for a transaction. */
  private writeMany(
    client: Client,
    commands: readonly QueuedCommand[],
    guard: WatchedTransaction | null,
    wait?: DiskWait,
  ): void {
    const watches = guard?.watches ?? [];
    admitTransaction(this.deps, commands);
    if (!this.deps.search.admitsTransaction(commands, wait)) return;
    if (this.deps.blocks.mayBlock)
      for (const code of [transactionCode, ...commands.map(({ spec }) => spec?.code ?? 0)])
        refuseBlocked(this.deps.blocks, code, client, transactionRefused);
    if (wait !== undefined && !this.reads.hasRecords(client, commands, watches, wait)) return;
    if (this.proposes) {
      if (guard !== null && !this.placeWatched(client, guard, wait)) return;
      if (commands.some(({ spec }) => spec?.runsScripts))
        this.beginScripts(commands[0]?.user ?? null, transactionRefused);
      if (!this.loadMany(commands, watches, wait)) return;
    }
    const logged = commands.map((command) => {
      const { spec, args, user = null } = command;
      const logged = spec === null ? args : this.loggedArgs(client, spec, args, user);
      return logged === args ? command : { ...command, logged };
    });
    this.deps.proposer.transaction(client, logged, guard);
  }

  /** @returns false if a watched key has already changed, in which case the client is answered. */
  private placeWatched(client: Client, guard: WatchedTransaction, wait?: DiskWait): boolean {
    const { proposer } = this.deps;
    if (guard.holds()) {
      if (proposer.swapping > 0) guard.awaitPendingWrites();
      proposer.place(guard.placement);
      return true;
    }
    if (wait !== undefined) wait.rounds = wait.units = 0;
    if (!client.closed) client.reply.nilArray();
    client.endsTransaction?.();
    client.completed(1);
    return false;
  }

  /** The equivalent of `load` for a transaction. */
  private loadMany(commands: readonly QueuedCommand[], watches: readonly Token[], wait?: DiskWait) {
    const { cold, loader } = this;
    const { turnUnits } = loader;
    if (wait !== undefined) cold.begin(wait);
    try {
      loader.loadMany(commands, watches, this.reads.readTime);
    } catch (error) {
      if (wait === undefined || !cold.hasMissed) throw this.ended(wait, error);
      return this.park(wait, loader.turnUnits - turnUnits, commands, watches);
    }
    if (wait !== undefined) cold.end(wait);
    this.trim();
    return true;
  }

  watch(db: number, key: Uint8Array, scope: WatchScope = "value"): WatchToken {
    return this.reads.watched.watch(db, key, scope);
  }

  status(): NodeStatus {
    return this.deps.status();
  }

  get redisReplicas(): RedisReplicas | null {
    return this.deps.redisReplicas();
  }

  counters(): EngineCounters {
    const { machine } = this.deps;
    const { limited, stalePercent } = this.deps.expiry;
    return {
      expiredKeys: machine.expiredKeys - this.before.expired,
      expiredFields: machine.databases.timedHashes.expiredFields,
      evictedKeys: machine.evictedKeys - this.before.evicted,
      stalePercent,
      expiryLimited: limited - this.before.limited,
      corruptedRecords: this.deps.source.corruptedRecords,
      fastPathCommands: machine.fastPath?.completed ?? 0,
      keyspaceHits: machine.databases.hits - this.before.hits,
      keyspaceMisses: machine.databases.misses - this.before.misses,
    };
  }

  resetCounters(): void {
    const { machine, expiry } = this.deps;
    const { hits, misses } = machine.databases;
    machine.databases.timedHashes.expiredFields = 0;
    const { expiredKeys: expired, evictedKeys: evicted } = machine;
    this.before = { hits, misses, expired, evicted, limited: expiry.limited };
  }

  databases(): DatabaseInfo[] {
    const { machine, catalog, expiry } = this.deps;
    return catalog.totals().map(({ db, keys, expires }) => {
      const lifetimeMs = expires === 0 ? 0 : expiry.lifetimes.of(machine.databases.ids[db]);
      return { db, keys, expires, lifetimeMs };
    });
  }

  scripts(): ScriptStats {
    const { machine, scripts } = this.deps;
    machine.databases.beginCommand(true);
    return { ...countScripts(machine.databases), memory: scripts.memory };
  }

  async checkpoint(): Promise<void> {
    this.checkpointing = true;
    try {
      await this.deps.flusher.flush();
    } finally {
      this.checkpointing = false;
    }
  }

  get log(): Engine["log"] {
    return this.deps.log;
  }

  saves(): SaveStatus {
    return saveStatus(this.deps);
  }

  get timeMs(): number {
    return this.deps.clock.guard.timeMs;
  }

  get lastCheckpointMs(): number {
    return this.deps.flusher.lastFlushMs;
  }

  setAccessPolicy(policy: AccessPolicy): void {
    this.deps.machine.databases.accesses.policy = policy;
    this.deps.memory.step();
  }

  async evictAll(): Promise<void> {
    await this.checkpoint();
    this.deps.machine.databases.resident.evictAll();
  }

  shutdown(): Promise<void> {
    return this.deps.shutdown();
  }
}
