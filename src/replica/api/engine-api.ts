/**
 * The interface between a front end and a replica. A connection parses commands, checks their
 * names and arities, and keeps its replies in order. The engine appends writes to the log, applies
 * them, and runs reads. Hazard: a client would take replies in the wrong order for answers to other
 * requests.
 *
 * To keep the order without a promise or closure per command, a connection counts its submitted and
 * its completed writes. It holds back a read that follows a pending write, and runs the read inside
 * `completed()`. The engine applies the writes of a client in the order of submission. After each
 * write it puts one reply into `client.reply` and calls `completed()`.
 * @module
 */

import type { AuditEvent } from "../../audit/event.ts";
import type { Reply } from "../../resp/reply.ts";
import type { UserDirectory } from "../../state/acl/directory.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { ScriptCounts } from "../../state/commands/scripting/stored-scripts.ts";
import type { SubscribersByChannel } from "../../state/commands/scripting/subscribers.ts";
import type { MemoryLimits } from "../../state/keyspace/memory-limits.ts";
import type { AccessPolicy } from "../../state/keyspace/resident/access.ts";
import { cachePrefetchKeysMax } from "../../state/keyspace/resident/bulk-entries.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import type { ScriptDenial } from "../../state/machine/script-permissions.ts";
import type { ReplicatedLog } from "../../storage/log/log.ts";
import type { NodeStatus } from "./api.ts";
import type { DiskWait } from "./disk-wait.ts";

/** Most keys that `Engine.prefetch` takes in one call. */
export const pipelinePrefetchMax = cachePrefetchKeysMax;

/** A connection (or the library) as the engine sees it. */
export interface Client {
  /** Receives the replies of this client. It discards them once the client is closed. */
  readonly reply: Reply;
  /** True once nobody reads the replies any more. Submitted writes are still applied. */
  readonly closed: boolean;
  /**
   * True if reads wait for writes. The engine then calls `completed` after each write, before it
   * applies the next write of any client.
   */
  readonly hasDeferredReads: boolean;
  /** With `noTouch`, the client's reads do not count as accesses of keys, except for TOUCH. */
  readonly session?: { readonly noTouch: boolean };
  /** Name of the ACL user, who is blamed if a write fails its entry. Absent: the node itself. */
  readonly userName?: string | undefined;
  /** True if scripts that the client submits now must not write: `min-replicas-to-write`. */
  readonly lacksReplicas?: boolean;
  /**
   * Reports that the oldest `count` pending writes were answered; with `hasDeferredReads` one at a
   * time. The client may run reads and submit writes inside this call. A read sees the state
   * directly after that write.
   */
  completed(count: number): void;
  /** Reports that the reads for which `mayRead` returned false may run now. */
  readReady(): void;
  /** Reports that these reads cannot run, because this node may not lead. Default: `abandon`. */
  readRefused?(): void;
  /**
   * Closes the connection without further replies. The node calls it if it cannot tell in time
   * whether a write was executed.
   */
  abandon?(): void;
  /** Reports an error reply of the engine, for statistics. Null: EXEC itself failed. */
  failed?(spec: CommandSpec | null, text: string): void;
  /** Reports that a command with `isNoted` runs, before any later change of its keys. */
  noted?(command: QueuedCommand): void;
  /** Reports a command that a script of this client called, and that its user may not run. */
  denied?(denial: ScriptDenial): void;
  /** Reports that the blocking command of this client waits. */
  parked?(): void;
  /**
   * Reports the duration of a write, or of a command of a transaction, that the probe selected.
   * @param args - The arguments, valid during the call.
   * @param calls - Number of calls for which the duration stands.
   */
  ran?(spec: CommandSpec, ms: number, args: () => Args, calls: number): void;
  /** Takes the audit record of a write that succeeded or failed, and adds the client's address. */
  audited?(record: AuditEvent): void;
}

/**
 * Why the wait of a blocked client ends without an element: its timeout has passed, CLIENT UNBLOCK
 * ends it with an error, its user may not run the command any more, the client is gone, or another
 * node has to run the command. `error` is the reply then.
 */
export type WaitEnd = "timeout" | "error" | "forbidden" | "closed" | { readonly error: string };

/** The command in which a client waits. */
export interface WaitingCommand {
  readonly spec: CommandSpec;
  readonly args: Args;
}

/** The clients that wait in blocking commands. */
export interface BlockedClientsApi {
  readonly count: number;
  has(client: Client): boolean;
  /** Null if the client does not wait. */
  commandOf(client: Client): WaitingCommand | null;
  /**
   * Ends the wait of a client whose blocking command has no reply yet. Its reply follows, unless it
   * is closed. If the log serves the client first, it gets its element.
   * @param onResult - Called when the end was applied. False: the client was served first.
   * @returns false if the client does not wait, or its wait is ending already.
   */
  end(client: Client, end: WaitEnd, onResult?: (ended: boolean) => void): boolean;
}

/** One command of a transaction. It owns its copy of `args`. */
export interface QueuedCommand {
  /** Null for a command of the server (PING, CONFIG), which `local` then runs. */
  readonly spec: CommandSpec | null;
  readonly db: number;
  readonly args: Args;
  /** The arguments in the log, if they are others. */
  readonly logged?: Args;
  /** Writes exactly one reply. Never replicated. */
  readonly local: ((reply: Reply) => void) | null;
  /** Call `client.noted` with this command when it runs. */
  readonly isNoted?: true;
  /** See `Engine.write`. */
  readonly user?: string | null;
}

/** The state of a watched key. Only the engine creates and compares tokens. */
export interface WatchToken {
  readonly db: number;
  readonly key: Buffer;
}

/** One database in INFO keyspace. */
export interface DatabaseInfo {
  readonly db: number;
  readonly keys: number;
  readonly expires: number;
  /** Average time that is left for the keys with an expiry, in ms; 0: not known yet. */
  readonly lifetimeMs: number;
}

/** Counters since the start of the process. */
export interface EngineCounters {
  readonly expiredKeys: number;
  readonly expiredFields: number;
  readonly evictedKeys: number;
  /** Part of the keys with an expiry that have expired and are not deleted yet, estimated. */
  readonly stalePercent: number;
  /** Steps of active expiry that found more expired keys than they propose to delete. */
  readonly expiryLimited: number;
  /** Corrupted records and pages that the node has tried to read. */
  readonly corruptedRecords: number;
  readonly keyspaceHits: number;
  readonly keyspaceMisses: number;
}

/** The state of the disk writes, for INFO persistence. */
export interface SaveStatus {
  /** Flushes to the store since the start of the process. */
  readonly flushes: number;
  /** Duration of the last flush in ms; -1: there was none. */
  readonly lastTookMs: number;
  /** The last flush failed. */
  readonly storeFails: boolean;
  /** Writes are refused because the log or the store cannot take them. */
  readonly logFails: boolean;
}

/** CONFIG parameters that belong to the node, by Redis's name ("maxmemory"). */
export interface EngineSettings {
  readonly names: readonly string[];
  get(name: string): string | null;
  /** @returns null if the value was accepted, else the reason, as Redis words it. */
  set(name: string, value: string): string | null;
}

/** CONFIG parameters whose values all replicas share, because they affect the data. */
export interface SharedSettings {
  readonly names: readonly string[];
  get(name: string): string;
  /**
   * Changes the values that differ. Resolves when the change is durable and applied.
   * @throws CommandError if the node does not accept writes.
   */
  set(changes: ReadonlyMap<string, string>): Promise<void>;
}

/**
 * The hash slots of a group, which all replicas share. Each row is a named text. The row `owned`
 * has the slots that the group owns, in the form of `base/slots.ts`.
 */
export interface SlotOwnership {
  /**
   * One byte per slot; 1: clients may use the slot. Null: the cluster has only this group, and
   * clients need not know about slots. On the leader this is exact: check it in the same tick in
   * which a command is submitted. On other nodes it may be old.
   */
  readonly table: Uint8Array | null;
  /** The slots of `table` as text. */
  readonly text: string;
  readonly rows: ReadonlyMap<string, string>;
  /**
   * Changes rows together. Slots that the group loses are closed at once, so that no later write
   * follows the change in the log. If the change fails, they open again.
   * @returns false if nothing changed, because a row had another text than expected.
   * @throws CommandError if the node does not accept writes.
   */
  change(changes: readonly RowChange[]): Promise<boolean>;
}

/** Causes of latency, by Redis's event names. */
export type LatencyEvent =
  /** Time from the append of a batch until it is durable. */
  | "aof-fsync-always"
  /** One step of active expiry. */
  | "expire-cycle"
  /** Eviction from the cache. */
  | "eviction-cycle";

export interface LatencyProbe {
  /** Measure every command, not only those that may take long. */
  timesAll: boolean;
  /** Measure some calls of the commands that are normally fast. */
  sampling: boolean;
  /** Measure latency events. */
  monitoring: boolean;
}

/** A message that a script has published. */
export interface ScriptMessage {
  readonly channel: Buffer;
  readonly message: Buffer;
  /** SPUBLISH. */
  readonly isShard: boolean;
}

/**
 * The events that a front end wants. To change its wishes, a front end detaches the observer and
 * attaches another one. Key events, changed keys and messages come after the reply of their
 * command, and before the replies of later commands.
 */
export interface EngineObserver {
  /** `busy` has become false. */
  ready?(): void;
  /**
   * These commands of all clients wait until the returned function is called: all while slots move,
   * and writes while the log of a cluster is short of space.
   */
  hold?(commands: "writes" | "all"): () => void;
  /** An entry has failed halfway and may be dropped. No output that waits may be sent. */
  entryFailed?(): void;
  /** The node has taken the data of another node. Later commands go to this engine. */
  replaced?(engine: Engine): void;
  /** A row of `users` has changed: mostly the rules of a user, who may be deleted. */
  userChanged?(name: string): void;
  /** The table or a row of `slots` has changed. */
  slotsChanged?(): void;
  /** The leader has moved messages into this queue, or deleted old ones. */
  queueChanged?(name: string): void;
  measured?(event: LatencyEvent, ms: number): void;
  /** The classes for `keyEvent`, such as "g$h". */
  readonly keyEventClasses?: string;
  /** @param fields - Of a hash, if the classes have "f". */
  keyEvent?(database: number, event: string, key: Buffer, fields: readonly Buffer[]): void;
  /**
   * @param keys - Names in any database, one character per byte. Null: any key may have changed.
   * @param by - The client whose command changed them; null for the node itself.
   */
  keysChanged?(keys: ReadonlySet<string> | null, by: Client | null): void;
  /**
   * A script has called a command.
   * @param error - Its error reply, or null.
   * @param by - The client of the script, if it is connected to this node.
   */
  scriptCalled?(
    spec: CommandSpec,
    error: string | null,
    db: number,
    args: Args,
    by: Client | null,
  ): void;
  /** The subscribers that a script with these arguments sees. */
  subscribersFor?(args: Args): SubscribersByChannel;
  scriptPublished?(message: ScriptMessage): void;
  /** True: the node does not look for expired keys while the observer is attached. */
  readonly pausesExpiry?: boolean;
}

export interface ScriptStats extends ScriptCounts {
  /** Bytes. */
  readonly memory: ScriptRuntime["memory"];
}

/** Runs the commands of front ends. `call.ts` offers the same with promises. */
export interface CommandEngine {
  /**
   * Submits a write; never blocks. `args` (without the name) is valid only during the call. The
   * connection has checked the arity. The engine writes exactly one reply and calls `completed()`
   * once, perhaps before this function returns. A write that fails later (disk full, stopping) gets
   * an error reply. A blocking command may get its reply much later; the client must submit nothing
   * before.
   * @param user - Its permissions apply to the commands that a script calls. Null: everything is
   *   allowed.
   * @param wait - Without it, the main thread waits for records on the disk.
   * @throws CommandError if `spec.parse` rejects the arguments or a needed record cannot be read.
   *   The write was then not submitted, and no reply follows.
   */
  write(
    client: Client,
    spec: CommandSpec,
    db: number,
    args: Args,
    user?: string | null,
    wait?: DiskWait,
  ): void;

  /** True if a client without pending writes may run this write with `read` now. */
  changesNothing(spec: CommandSpec, db: number, args: Args, wait?: DiskWait): boolean;

  /**
   * Runs a read at once and writes its one reply to `reply`. May be called from `completed()`.
   * @param client - Learns what a script was denied.
   * @param user - See `write`, also for `wait`.
   * @throws CommandError instead of a reply.
   */
  read(
    spec: CommandSpec,
    db: number,
    args: Args,
    reply: Reply,
    client?: Client | null,
    user?: string | null,
    wait?: DiskWait,
  ): void;

  /** Has the records of a read fetched, if it will run where it cannot wait. See `DiskWait`. */
  prepareRead(spec: CommandSpec, db: number, args: Args, user: string | null, wait: DiskWait): void;

  /**
   * Announces GETs, so that the engine can fetch their keys together. This is only a hint. Key n is
   * `buffer[starts[n], ends[n])` in database `databases[n]`, for n below `count`, which is at most
   * `pipelinePrefetchMax`.
   */
  prefetch(
    buffer: Buffer,
    starts: Int32Array,
    ends: Int32Array,
    databases: Int32Array,
    count: number,
  ): void;

  /**
   * True if reads may run now (always, on the embedded log). False if they need a barrier: the
   * engine then calls `client.readReady()` once after the barrier.
   */
  mayRead(client: Client): boolean;

  /**
   * EXEC. With a write among them, all commands take one place in the log; otherwise they run at
   * once. The reply is an array with one reply per command, or nilArray if a watched key has
   * changed. An error of a command takes the place of its reply. Then the engine calls
   * `completed()`. It keeps `commands` and `watches`.
   * @throws CommandError if a needed record cannot be read. No command was then run.
   */
  exec(
    client: Client,
    commands: readonly QueuedCommand[],
    watches: readonly WatchToken[],
    wait?: DiskWait,
  ): void;

  /**
   * Returns the present state of a key, for a later `exec`. Copies the key.
   * @throws CommandError if the record of the key cannot be read.
   */
  watch(db: number, key: Uint8Array): WatchToken;

  readonly blocked: BlockedClientsApi;

  /** Backpressure: clients submit no further writes until `ready`. Check it after each write. */
  readonly busy: boolean;
  /**
   * Backpressure for `call`. If it returns true, the write must wait because the engine is busy or
   * clients are held, and `resume` is called once when it is worth asking again. Writes resume in
   * the order in which they were deferred.
   */
  defersWrite(resume: () => void, ignoresHolds: boolean): boolean;
  /**
   * True if commands have worked for long since the event loop last turned. A client with more
   * commands then waits for `nextTurn`, so that others are served in between.
   */
  readonly isTurnLong: boolean;
  nextTurn(): Promise<void>;
  /**
   * Tells the watchdog that a command outside the log has ended. Many slow ones may follow each
   * other in one turn of the event loop, or in one log entry, although none of them is stuck.
   */
  noteProgress(): void;
  /** Reports events to the observer, also those of later engines. @returns the way to detach it. */
  attach(observer: EngineObserver): () => void;
  /**
   * Runs `job` between the reports of the keys that the running transaction or script has changed
   * so far and the reports of later changes. After very many such calls, jobs run earlier.
   */
  afterChanges(job: () => void): void;

  readonly databaseCount: number;
  /** All front ends and all engines of a node share this object. */
  readonly users: UserDirectory;
  readonly slots: SlotOwnership;
}

/** Status, settings and maintenance of a replica. */
export interface EngineControl {
  readonly settings: EngineSettings;
  readonly memoryLimits: MemoryLimits;
  readonly sharedSettings: SharedSettings;
  /** Selects what is measured. */
  readonly probe: LatencyProbe;
  status(): NodeStatus;
  counters(): EngineCounters;
  resetCounters(): void;
  databases(): DatabaseInfo[];

  /** Numbers of stored scripts and functions, and the memory that they take. */
  scripts(): ScriptStats;

  /** Only `appendfsync everysec` has acknowledged writes that are not durable. */
  readonly log: Pick<ReplicatedLog, "isDurable" | "untilDurable">;

  /** SAVE and BGSAVE: resolves once everything applied before the call is in the store. */
  checkpoint(): Promise<void>;
  /** Time of the last checkpoint or flush commit (LASTSAVE), in milliseconds since 1970. */
  readonly lastCheckpointMs: number;
  readonly checkpointing: boolean;
  saves(): SaveStatus;

  /** True if commands that may add data get OOM, because of `maxmemory`. */
  readonly isOutOfMemory: boolean;
  /** The bytes that count for `maxmemory`. With very many unflushed keys it is an estimate. */
  dataSize(): { readonly bytes: number; readonly peakBytes: number };
  /** Sets `maxmemory`, `maxmemory-policy`, `maxmemory-samples` and `lfu-*`. */
  setAccessPolicy(policy: AccessPolicy): void;

  /** DEBUG RELOAD and DROPCACHE: makes a checkpoint, then evicts all clean entries. */
  evictAll(): Promise<void>;
  /** SHUTDOWN: stops the process cleanly. Resolves or never returns. */
  shutdown(): Promise<void>;
}

export type Engine = CommandEngine & EngineControl;
