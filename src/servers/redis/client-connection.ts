/**
 * A connection as commands see it. `connection/` implements it.
 * @module
 */

import type { WaitEnd } from "../../replica/api/client-api.ts";
import type { WriteOutcome } from "../../replica/api/engine-api.ts";
import type { WatchToken } from "../../replica/api/watch-api.ts";
import type { Reply } from "../../resp/reply.ts";
import type { User } from "../../state/acl/user.ts";
import type { Accessor } from "../access-audit.ts";
import type { ClientOrigin } from "./cluster-api.ts";
import type { Session, Transaction } from "./session.ts";

/** The memory that a connection holds, in bytes. */
export interface ClientMemory {
  /** Bytes that have been received but are not yet part of a command. */
  readonly queryBytes: number;
  /** The buffer for incomplete commands, excluding its contents. */
  readonly queryRoomBytes: number;
  /** The arguments of a waiting command. */
  readonly argumentBytes: number;
  /**
   * Replies that the client has not received: the total, and the part not yet passed to the socket.
   */
  readonly outputBytes: number;
  readonly replyBytes: number;
  /** Number of writes that are awaiting a reply. */
  readonly inFlight: number;
  /** True if the connection is reading from its socket. */
  readonly reading: boolean;
}

/** The part of a connection that commands use. */
export interface ClientConnection extends Accessor {
  /**
   * The user whose permissions allowed the running command. EXEC checks all data commands in
   * advance, so they remain those of its sender even if the transaction logs in as someone else.
   */
  readonly actingUser: User;
  /** The key in `ServerContext.clients`. Only this node knows it. */
  readonly id: number;
  /** The id that clients see. It is unique in the group, and the leader's copy has the same one. */
  readonly clientId: number;
  readonly session: Session;
  /** "127.0.0.1:1234", or the path of the Unix socket followed by ":0". */
  readonly address: string;
  readonly transport: {
    readonly localAddress: string;
    readonly unix: boolean;
    readonly fd: number;
    readonly followsNoRedirection?: true;
    readonly encrypted?: boolean;
    readonly origin?: ClientOrigin | undefined;
  };
  /** True if the client is connected to another node, which forwards its commands here. */
  readonly relayed: boolean;
  readonly sinceMs: number;
  activeMs: number;
  /** RESP version of the replies: 2 or 3. */
  protocol: 2 | 3;
  /** Name of the last command, such as "client|list". */
  lastCommand: string;
  readonly stats: ClientMemory;
  /** Totals since the connection was opened. `reads` counts the chunks of input. */
  readonly totals: Readonly<Record<"commands" | "reads" | "inputBytes" | "outputBytes", number>>;
  /** True while the client waits in a blocking command. */
  readonly blocked: boolean;
  /** Like `blocked`, but also true while the command is being logged, or waits on the leader. */
  readonly awaitsElement: boolean;
  /** See `Engine.blocked`. */
  unblock(end: WaitEnd, done?: (ended: boolean) => void): boolean;
  /** Used for pub/sub messages and MONITOR lines. */
  readonly reply: Reply;
  /**
   * Writes bytes that are already in protocol format.
   * @param isWhole - False if they end in the middle of a reply.
   * @returns false if the client is slow, in which case `drained` is called later.
   */
  forward(replies: Buffer, isWhole: boolean): boolean;
  /** Must be called after writing to `reply` outside one of this connection's commands. */
  wake(): void;
  readonly closed: boolean;
  /** Tells a relayed client's node which keys have changed. Null means all keys. */
  changed(keys: readonly string[] | null): void;
  /**
   * Resolves when the leader, which runs the reads of this client, knows its session.
   * @throws CommandError if there is no leader.
   */
  synchronize(): Promise<void>;
  /**
   * Passes the transaction to the engine, which writes the reply. If it is `waiting`, EXEC will run
   * again.
   */
  submitExec(transaction: Transaction, watches: WatchToken[]): WriteOutcome;
  /** Discards replies while `muted`. */
  mute(muted: boolean): void;
  /** Must be called after a session change that affects the checks for later commands. */
  refresh(): void;
  /** Closes the connection after all replies are sent. */
  closeAfterReplies(): void;
  /**
   * True if the connection will close once its replies are sent. Later messages may not reach the
   * client.
   */
  readonly ending: boolean;
  /** Closes the connection immediately. */
  kill(): void;
  /** Like `kill`, but a running ACL command, which may be the cause, still gets its reply. */
  revoke(): void;
}
