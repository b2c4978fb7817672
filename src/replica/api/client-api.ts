/**
 * A client as the engine sees it: the callbacks through which it gets its replies, the commands of
 * its transactions, and its wait in a blocking command. `engine-api.ts` gives the order of calls.
 * @module
 */

import type { AuditEvent } from "../../audit/event.ts";
import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { ScriptDenial } from "../../state/machine/script-permissions.ts";
import type { SentScripts } from "./sent-scripts.ts";

/** How a client has logged in. Both fields are absent if that is unknown. */
export interface LoginMethod {
  readonly passwordDigest?: string | null;
  readonly usesCertificate?: boolean;
}

/** A connection (or the library), as seen by the engine. */
export interface Client {
  /** Receives this client's replies, and discards them once the client is closed. */
  readonly reply: Reply;
  /** True once the client no longer reads replies. Submitted writes are still applied. */
  readonly closed: boolean;
  /**
   * True if reads are waiting for earlier writes. The engine then calls `completed` after each
   * write, before it applies the next write of any client.
   */
  readonly hasDeferredReads: boolean;
  /** With `noTouch`, the client's reads do not count as key accesses, except for TOUCH. */
  readonly session?: { readonly noTouch: boolean } & LoginMethod;
  /** Present if the client can outlast a leader. */
  readonly sentScripts?: SentScripts | null;
  /**
   * Name of the ACL user to whom a hang or a crash in one of its commands is attributed. Absent for
   * the node itself.
   */
  readonly userName?: string | undefined;
  /**
   * True if scripts that the client submits now must not write, because of `min-replicas-to-write`.
   */
  readonly lacksReplicas?: boolean;
  /**
   * True if the client submits this group's part of a change that a node coordinates among all
   * groups. The engine only logs such a write, and does not pass it on again.
   */
  readonly isCoordinated?: boolean;
  /**
   * Reports that the oldest `count` pending writes have been answered (one at a time with
   * `hasDeferredReads`). The client may run reads and submit writes inside this call. A read sees
   * the state immediately after that write.
   */
  completed(count: number): void;
  /** Reports that the reads for which `mayRead` returned false may run now. */
  readReady(): void;
  /**
   * Reports that these reads cannot run, because this node may not be the leader. Defaults to
   * `abandon`.
   */
  readRefused?(): void;
  /**
   * Closes the connection without further replies. The node calls it if it cannot determine in time
   * whether a write was executed.
   */
  abandon?(): void;
  /**
   * Reports an error reply from the engine, for statistics. The command is null if EXEC itself
   * failed. The text is null if a script passes on an error that has already been reported.
   */
  failed?(spec: CommandSpec | null, text: string | null): void;
  /** Reports that a command of a transaction starts, before any later change to its keys. */
  runsQueued?(command: QueuedCommand): void;
  /** Reports that a transaction has run, or was skipped because a watched key has changed. */
  endsTransaction?(): void;
  /**
   * Called if a transaction with watches has had no effect, and only the next leader can run it.
   * @returns true if the client will submit it there. `completed` then follows without a reply.
   */
  takeTransactionBack?(): boolean;
  /** With `probe.showsAll`, reports that a write starts. `args` is valid during the call. */
  runsWrite?(spec: CommandSpec, db: number, args: Args): void;
  /** Reports a command that one of this client's scripts has called. See `scriptCalled`. */
  ranInScript?(command: CommandSpec | string, db: number, args: Args): void;
  /** Reports that one of this client's scripts called a command that its user may not run. */
  denied?(denial: ScriptDenial): void;
  /** Reports that this client's blocking command has blocked. */
  parked?(): void;
  /**
   * Called instead of a reply if a wait has ended with `moved` or `closed`. The command has had no
   * effect, and continues its wait if it runs again with these arguments.
   */
  moved?(spec: CommandSpec, args: readonly Buffer[]): void;
  /**
   * Reports the duration of a write, or of a command of a transaction, that the probe selected.
   * @param args - The arguments, valid during the call.
   * @param calls - Number of calls that this sample represents.
   */
  ran?(spec: CommandSpec, ms: number, args: () => Args, calls: number): void;
  /**
   * Receives the audit record of a write that succeeded or failed, and adds the client's address.
   */
  audited?(record: AuditEvent): void;
}

/**
 * Why a blocked client is unblocked without an element: it timed out, CLIENT UNBLOCK ended the wait
 * with an error, its user may no longer run the command, it disconnected, the next leader has to
 * run the command, or another group has to. In the last case, `error` is the reply.
 */
export type WaitEnd =
  "timeout" | "error" | "forbidden" | "closed" | "moved" | { readonly error: string };

/** The command on which a client is blocked. */
export interface WaitingCommand {
  readonly spec: CommandSpec;
  readonly args: Args;
}

export interface BlockedFigures {
  /** The number of blocked clients that have a timeout. */
  readonly withTimeout: number;
  /** The number of keys on which clients wait, and of those whose deletion would end a wait. */
  readonly keys: number;
  readonly endingKeys: number;
}

/** The clients that are blocked on a command. */
export interface BlockedClientsApi {
  readonly count: number;
  /** Takes time in proportion to the awaited keys. */
  figures(): BlockedFigures;
  has(client: Client): boolean;
  /** Null if the client is not blocked. */
  commandOf(client: Client): WaitingCommand | null;
  /**
   * Unblocks a client whose blocking command has no reply yet. The reply is sent later, unless the
   * client is closed. If an earlier log entry serves the client, it still gets its element.
   * @param onResult - Called once the unblocking is applied, with false if the client was served
   *   first.
   * @returns false if the client is not blocked, or is already being unblocked.
   */
  end(client: Client, end: WaitEnd, onResult?: (ended: boolean) => void): boolean;
}

/**
 * One command of a transaction. It owns its copy of `args`, unless those have `views`. They are
 * then valid only during `Engine.exec`, and the transaction must have no watched keys.
 */
export interface QueuedCommand {
  /** Null for a server command such as PING or CONFIG, which is run by `local` instead. */
  readonly spec: CommandSpec | null;
  readonly db: number;
  readonly args: Args;
  /** The arguments to write to the log, if they differ from `args`. */
  readonly logged?: Args;
  /** Writes exactly one reply. Never replicated. */
  readonly local: ((reply: Reply) => void) | null;
  /** True if `local` runs even if the client has closed, because it belongs to the writes. */
  readonly outlivesClient?: boolean;
  /**
   * True if CLIENT TRACKING records the keys that this command reads. If it is omitted, the session
   * decides when the command runs.
   */
  readonly isNoted?: boolean;
  /** See `Engine.write`. */
  readonly user?: string | null;
}

export type BarrierClient = Pick<Client, "readReady" | "readRefused" | "abandon">;

export type Requester = Pick<Client, "userName" | "sentScripts">;
