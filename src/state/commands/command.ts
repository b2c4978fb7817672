/**
 * The interface of a data command. `parse` and `run` are pure: they use no clock, no randomness and
 * no I/O. A command with a code is a write: it becomes part of a log entry, and runs on every
 * replica with the time of the entry. It must not depend on `keyspace.directory` or other
 * node-local results. A command without a code runs on one node, at once.
 * @module
 */

import type { Reply } from "../../resp/reply.ts";
import type { Database, Keyspace } from "../keyspace/api.ts";
import type { ScriptRuntime } from "../lua/runtime.ts";
import type { Args } from "./args.ts";
import type { SubscribersByChannel } from "./scripting/subscribers.ts";

export type CommandFlag =
  | "write"
  | "readonly"
  | "denyoom"
  | "fast"
  | "random"
  | "movablekeys"
  | "noscript"
  | "blocking"
  | "loading"
  | "stale"
  | "admin"
  | "skip_monitor"
  | "asking"
  | "no_mandatory_keys"
  | "allow_busy";

/** The ACL categories, in the order in which replies name them. "array" has no commands here. */
export const categories = [
  ...["keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "array", "bitmap"],
  ...["hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous"],
  ...["connection", "transaction", "scripting"],
] as const;
export type Category = (typeof categories)[number];

export type Group =
  | ("string" | "bitmap" | "hash" | "list" | "set" | "sorted-set" | "geo" | "stream")
  | ("hyperloglog" | "generic" | "scripting")
  | ("connection" | "transactions" | "pubsub" | "cluster" | "server");

/** Describes a command in COMMAND, in HELP and in docs/commands.md. */
export interface CommandDocs {
  /** "generic" stands for keys of any type. */
  readonly group: Group;
  /** The first version of Redis with the command. Absent: Redis does not have it. */
  readonly since?: string;
  /** One short line in our own words, without a full stop. */
  readonly summary: string;
  /** The cost in this server. N stands for the length of the collection. */
  readonly complexity?: string;
  /** In the notation of syntax.ts, such as "key@0 field*". redis-cli makes its hints from it. */
  readonly arguments?: string;
  /** The version of Redis that advises against the command, and the command to use instead. */
  readonly deprecated?: { readonly since: string; readonly use: string };
  /** Meant for servers and tests, not for applications. */
  readonly isSystem?: true;
  /** Command tips for clients and proxies, as in Redis. */
  readonly tips?: readonly string[];
}

/** As in Redis's command table. `last` < 0 counts from the end; `first` 0 means no keys. */
export interface KeyRange {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** Keys after an argument that contains their number, such as `numkeys` of ZUNION. */
export interface CountedKeys {
  /** Position of the number. */
  readonly countAt: number;
  /** Arguments from one key to the next. Default: 1. */
  readonly step?: number;
}

/** One key after an option, such as STORE of GEORADIUS. */
export interface KeywordKeys {
  /** In upper case. */
  readonly keyword: string;
  /** First position where the option may be. Negative: the last one, counted from the end. */
  readonly startFrom: number;
  /** The first half of the arguments after the option are keys (STREAMS of XREAD). */
  readonly half?: true;
  /** All arguments after the option are keys (KEYS of MIGRATE). */
  readonly toEnd?: true;
}

/** Positions and access flags of keys, for COMMAND INFO. */
export interface KeySpec {
  /** Flags in Redis's format, such as "RW access update". */
  readonly flags: string;
  /** Absent: all keys of the command. Null: the positions depend on the other arguments. */
  readonly keys?: KeyRange | CountedKeys | KeywordKeys | null;
}

export interface CommandContext {
  readonly keyspace: Keyspace;
  /** The selected database. */
  readonly db: Database;
  /** Absent: no command can run others here. */
  readonly inner?: InnerCommands;
}

/** The permissions of the user who runs a script. */
export interface CallerPermissions {
  /**
   * Returns the error if the user may not run the command, and notes it in ACL LOG. Also returns an
   * error for keys that belong to other groups of the cluster. Else null.
   * @param name - In lower case, without subcommand.
   * @param spec - Null: the command has no definition, like PUBLISH.
   */
  refusal(name: string, spec: CommandSpec | null, args: Args): string | null;
  /** The same as a question, which is not noted. */
  allows(name: string, spec: CommandSpec | null, args: Args): boolean;
}

/**
 * Runs commands inside of another one, as scripts do. They take its place in the log, and all
 * limits, events and statistics apply to each of them.
 */
export interface InnerCommands {
  readonly scripts: ScriptRuntime;
  /** A script ends after so many units, even if its request has more. */
  readonly fuelMax?: number;
  /** The leader found the data above `maxmemory` when it proposed the script. */
  readonly isOutOfMemory?: boolean;
  /** The subscribers when the leader proposed the script. Absent: none. */
  readonly subscribers?: SubscribersByChannel;
  /** True while `run` runs a command. */
  readonly isInside?: boolean;
  /** Writes are refused. */
  readonly isRead: boolean;
  readonly permissions: CallerPermissions;
  /**
   * Finds a command, and moves `args` behind the name of its subcommand. Undefined: there is no
   * such command. Null: the server runs it only for clients.
   * @param name - In lower case.
   */
  find(name: string, args: Args): CommandSpec | null | undefined;
  /** Runs a command in a database and writes one reply. @returns the error reply, or null. */
  run(spec: CommandSpec, database: number, args: Args, reply: Reply): string | null;
  /** The script has ended with an error that `run` has not returned. */
  failed?(error: string): void;
  /** Sends a message to the subscribers of a channel after the outer command. */
  publish(channel: Buffer, message: Buffer, isShard: boolean): void;
}

/** Receives the keys that a write will access. */
export interface KeyPreload {
  /** The write reads the value, the expiry, or whether the key exists. */
  read(db: Database, key: Buffer): void;
  /** The write at most deletes the key, so it needs only to know whether the key exists. */
  deletes(db: Database, key: Buffer): void;
  /**
   * The write accesses keys that follow from the data, so it must have a dry run.
   * @param onlyLoads - These keys add little work. No dry run is needed if they are in memory.
   */
  requestDryRun(onlyLoads?: boolean): void;
}

/** For `readsNothing` and `isShort`, if the arguments do not matter. */
export const always = (): boolean => true;

/**
 * How a blocking command (BLPOP) waits for a key and takes elements from it. Its `parse` returns a
 * new result each time, because a waiting client keeps it.
 */
export interface Waits<Parsed> {
  /** Keys of other types are no reason to wake the client. */
  readonly type: "list" | "zset" | "stream";
  /** The first of these keys that has elements serves the command. */
  keys(parsed: Parsed): readonly Buffer[];
  /** Milliseconds, at most 2^63; 0: no limit. */
  timeoutMs(parsed: Parsed): number;
  /**
   * Serves the command, at once or after a wait. Absent: from the first key that has elements.
   * @returns false if there is nothing to reply. Nothing was written then.
   * @throws CommandError before any change.
   */
  begin?(context: CommandContext, parsed: Parsed, reply: Reply): boolean;
  /** Replaces arguments whose meaning changes while the client waits: `$` of XREAD. */
  settled?(context: CommandContext, parsed: Parsed, args: readonly Buffer[]): Buffer[];
  /**
   * Whether a client gets a reply after a change of `key`. Absent: if the key has a value of
   * `type`.
   */
  isServed?(context: CommandContext, parsed: Parsed, key: Buffer): boolean;
  /**
   * Milliseconds after which `isServed` becomes true without a change of `key`; null: never. The
   * client's node then proposes to look at the key again.
   */
  dueInMs?(context: CommandContext, parsed: Parsed, key: Buffer): number | null;
  /** Must be true if `dueInMs` can return a number. */
  isTimed?(parsed: Parsed): boolean;
  /** For clients that take nothing away. One is served if `top` is greater than its `after`. */
  readonly reads?: {
    after(parsed: Parsed, key: Buffer): string;
    top(context: CommandContext, key: Buffer): string;
  };
  /** Name that clients share if they compete for the same entries. Absent: `type`. */
  rivals?(parsed: Parsed): string;
  /** The client also gets a reply when the key is deleted or replaced. */
  readonly endsWithKey?: true;
  /** Another key that `serve` changes: the destination of BLMOVE. */
  target?(parsed: Parsed): Buffer;
  /**
   * Reads the records that `serve` will need, before another client's write that wakes this one.
   * Absent: those of the key and of `target` are enough.
   */
  preload?(context: CommandContext, parsed: Parsed, key: Buffer): void;
  /**
   * In place of `begin`: takes elements from `key`, which has some, and writes the reply.
   * @throws CommandError
   */
  serve?(context: CommandContext, parsed: Parsed, key: Buffer, reply: Reply): void;
}

interface BlockingVariant {
  readonly spec: CommandSpec;
  isMeant(args: Args): boolean;
}

/** Hints for estimating the work of a command, and the memory that a write needs. */
interface CostHints<Parsed> {
  /**
   * How a write changes values. `replaces`: nothing of the old values remains. `copies`: it writes
   * a whole value under another key. Absent: it changes the value of its first key in place.
   */
  readonly changes?: "replaces" | "copies";
  /**
   * The write may search or remove any number of elements, whatever its arguments are. The same is
   * assumed for every write that `copies`. The node estimates this work before it proposes.
   */
  readonly ranges?: true;
  /** Units of work for each argument, if they exceed `price.argument`. */
  readonly argumentUnits?: number;
  /** Units that a write with compressed arguments may need, so that its batch closes in time. */
  unitsMax?(parsed: Parsed): number;
  /** Minimum size of the new value in bytes, if it may exceed the size of the arguments. */
  resultBytesMin?(parsed: Parsed): number;
  /**
   * The offset just past the bytes that a write puts into a string. A node with little memory
   * limits it.
   * @param storedBytes - The approximate size of the current value, without its gaps.
   */
  stringEnd?(parsed: Parsed, storedBytes: number): number;
}

/** Hints for loading the records of a write before it is proposed (replica/prepare/preload.ts). */
interface PreloadHints<Parsed> {
  /**
   * Names all keys that `run` may access, because a key that cannot be read when the log entry is
   * applied would halt the node. Default: the command's `keys` in the selected database. Must not
   * throw.
   */
  keys?(context: CommandContext, parsed: Parsed, needs: KeyPreload): void;
  /** True if the write replaces the values of its keys without reading them. Nothing is loaded. */
  readsNothing?(parsed: Parsed): boolean;
  /**
   * True if the write changes one key, and its arguments bound its work, whatever the size of the
   * value. While all data is in memory, the node proposes it without looking up the key.
   */
  isShort?(parsed: Parsed): boolean;
  /**
   * True if the write only adds at one end of its collection. Such writes cannot move each other to
   * another existing page, so several may be in flight even if the collection is corrupted.
   */
  appends?(parsed: Parsed): boolean;
  /** Marks a stream command that may serve blocked clients. */
  readonly wakes?: true;
}

export interface CommandDefinition<Parsed = unknown> extends CommandDocs {
  /** In lower case. */
  readonly name: string;
  /** Permanent u16 that identifies the command in log entries. Never reused. 0: not a write. */
  readonly code: number;
  /** As in Redis: counts the name; a negative number is a minimum. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  readonly keys: KeyRange;
  /** Absent: `keys` are read ("RO access") or, by a write, changed ("RW access update"). */
  readonly keySpecs?: readonly KeySpec[];
  /**
   * The audit log records each call; `database`: with the selected database. Only for a write that
   * replies OK or an error.
   */
  readonly audited?: "server" | "database";
  readonly cost?: CostHints<Parsed>;
  readonly preload?: PreloadHints<Parsed>;
  /** Only the node itself runs the command, with a bounded size. No budget applies to it. */
  readonly isOwn?: true;
  /** The write only deletes data. It is accepted while the disk is full. */
  readonly frees?: true;
  /**
   * The command runs scripts. Its log entry has one more argument at the end: `scriptLimits`
   * (src/state/commands/scripting/limits.ts).
   */
  readonly runsScripts?: true;
  /** The result depends on this node, so scripts cannot call the command. */
  readonly isLocal?: true;
  /** False: reading a key with this command does not count as an access (OBJECT IDLETIME). */
  readonly touches?: false;
  /** ACL categories in place of the one of `group`. Those that follow from `flags` are added. */
  readonly categories?: readonly Category[];
  /**
   * Checks the arguments. The result contains views of them, and the next `parse` of the same
   * command may reuse it. Run it at once. Checks that Redis makes only after looking up the key
   * belong in `run`.
   * @throws CommandError with the reply of Redis.
   */
  parse(args: Args): Parsed;
  /**
   * True if a write would change nothing now. The node may then run it as a read, without a log
   * entry. @throws CommandError that `run` would throw.
   */
  changesNothing?(context: CommandContext, parsed: Parsed): boolean;
  /** True if this call counts as if the command had the flag "denyoom". @throws CommandError */
  deniesOom?(context: CommandContext, parsed: Parsed): boolean;
  /**
   * Runs the command and writes exactly one reply. Databases and views charge the budget for their
   * work, and the command charges for its own loops. The budget stops a read anywhere, but never a
   * write. So a write whose arguments do not bound its work reads inside `budget.reading`, and asks
   * with `budget.need`, `db.reserve` or a view's `need…` before its reply and its first change.
   * @throws CommandError before any change.
   */
  run(context: CommandContext, parsed: Parsed, reply: Reply): void;
  /**
   * For a blocking command. `run` never waits: in a transaction, Redis replies nil at once. Outside
   * of one, the state machine uses `waits` instead of `run`.
   */
  readonly waits?: Waits<Parsed>;
  /**
   * The command that replaces this one if the arguments ask for it, outside of transactions: XREAD
   * with BLOCK. It has a code of its own, and clients cannot call it by its name.
   */
  readonly blocking?: BlockingVariant;
  /**
   * For a container (OBJECT): its subcommands with full names, such as "object|encoding". Their
   * `arity` and `keys` count both names; their `parse` receives the arguments after both. `parse`
   * and `run` of the container find and run the subcommand, so a server may use either. Redis
   * refuses an unknown subcommand before queueing it in a transaction.
   */
  readonly subcommands?: readonly CommandSpec[];
  /**
   * Indices of the keys in args, for commands with "movablekeys". All but the first are written.
   */
  findKeys?(args: Args): number[];
  /** Access flags of the keys for these arguments, in place of those of the key spec. */
  keyFlags?(args: Args): string;
  /**
   * The first option with which the command reads keys that are not among its arguments, such as
   * "BY" of SORT; null if there is none. Only users who may read all keys may use it.
   */
  readsOtherKeys?(args: Args): string | null;
}

/** A definition as the command table holds it: both groups of hints are always present. */
export interface CommandSpec<Parsed = unknown> extends CommandDefinition<Parsed> {
  readonly cost: CostHints<Parsed>;
  readonly preload: PreloadHints<Parsed>;
}

/**
 * True if calls become part of the log. Redis's flag "write" does not say so: PFCOUNT lacks it, but
 * it caches its result in the value.
 */
export function isWrite(spec: CommandSpec | null | undefined): boolean {
  return spec !== null && spec !== undefined && spec.code !== 0;
}

/**
 * Checks the types of `parse` and `run` against each other. The table stores CommandSpec<unknown>.
 */
export function defineCommand<Parsed>(definition: CommandDefinition<Parsed>): CommandSpec<Parsed> {
  // Every write reads these hints. V8 reads them fastest if all commands have the same shape.
  const { changes, ranges, argumentUnits, unitsMax, resultBytesMin, stringEnd } =
    definition.cost ?? {};
  const { keys, readsNothing, isShort, appends, wakes } = definition.preload ?? {};
  const cost = { changes, ranges, argumentUnits, unitsMax, resultBytesMin, stringEnd };
  const preload = { keys, readsNothing, isShort, appends, wakes };
  return { ...definition, cost, preload } as CommandSpec<Parsed>;
}
