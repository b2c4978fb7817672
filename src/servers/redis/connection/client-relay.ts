/**
 * Relays one client's commands to the cluster's leader, and the leader's replies to the client.
 * Hazard: replies must stay in order. The connection therefore counts the commands that are in
 * flight as one pending write, so that this node's own replies follow theirs.
 *
 * A write that was in flight when the leader was lost may or may not have been executed. In that
 * case the client's connection is closed without a reply, as in a Redis failover. Otherwise the
 * client notices nothing, unless the old leader held a transaction, watched keys or tracked cached
 * values for it.
 * @module
 */
import { isStrongroomError, type StrongroomError } from "../../../base/errors.ts";
import { RequestWriter } from "../../../resp/requests.ts";
import type { Args } from "../../../state/commands/args.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import type { Relay, RelayEvents, RelayedSession } from "../cluster-api.ts";
import type { ConnectionServer, PauseReason } from "../connection-api.ts";
import type { ClientConnection, TableEntry } from "../context.ts";
import { showCommand } from "../monitor/monitor.ts";
import { specFor } from "./command-checks.ts";
import { interruptedReplies, loseWatches } from "./lost-watches.ts";

/** Commands are sent at the end of a tick, or earlier if they reach this size. */
const collectedBytesMax = 64 * 1024;
/** Server commands that involve the data or a transaction. */
const leaderCommands = new Set([
  "acl|deluser",
  "acl|load",
  "acl|setuser",
  "acl|unblock",
  "discard",
  "exec",
  "ft.config|set",
  "memory|usage",
  "migrate",
  "multi",
  "unwatch",
  "wait",
  "watch",
]);

export const noLeader =
  "CLUSTERDOWN the cluster currently has no leader; the command was not executed, try again";

/** The client's connection to this node. */
export interface RelayedConnection extends ClientConnection {
  /** Begins and ends a pending write that represents all commands in flight. */
  submitted(): void;
  completed(count: number): void;
  resume(from: PauseReason): void;
  /** Pauses the parser until `resume`. */
  pause(reason: PauseReason): void;
}

export class ClientRelay implements RelayEvents {
  /** True while the leader has not answered all commands. */
  inFlight = false;
  private readonly client: RelayedConnection;
  private readonly server: ConnectionServer;
  private relay: Relay | null = null;
  private isOpen = false;
  private readonly requests = new RequestWriter();
  /** True if a transaction is open on the leader. */
  private transaction = false;
  /** True if the leader is watching keys for the client. */
  private watches = false;
  /** Counts the commands in flight if they form one unanswered, watched transaction. */
  private watchedCommands = 0;
  /** True while an EXEC is in flight, which may change the selected database. */
  private executes = false;
  /** The session on the leader. */
  private known: RelayedSession | null = null;
  /** Replies that the client has not read yet. */
  private unread = 0;
  private refused = false;
  /** Called on the relay's next event. */
  private wake: () => void = () => {};

  constructor(client: RelayedConnection, server: ConnectionServer) {
    this.client = client;
    this.server = server;
  }

  /** True if the leader has to run the command. RESET also ends the session there. */
  needs(entry: TableEntry, args: Args): boolean {
    if (entry.name === "reset" && !this.inFlight) this.close();
    if (entry.name === "config|set") return this.changesShared(args);
    if (entry.spec === null) return leaderCommands.has(entry.name);
    const writes = entry.isWrite || specFor(entry, args) !== entry.spec;
    return writes || !this.client.session.localReads || !this.server.cluster!.view.mayReadLocally;
  }

  /** True if CONFIG SET names a parameter that all nodes share. */
  private changesShared(args: Args): boolean {
    for (let i = 0; i < args.count; i += 2)
      if (this.server.settings.isReplicated(args.beginning(i, 64).toLowerCase())) return true;
    return false;
  }

  /**
   * Sends a command of an open transaction without any checks, because the leader must also see
   * invalid commands, which abort the transaction.
   * @param entry - Null for an unknown command.
   * @returns false if this node has to run the command itself.
   */
  continues(entry: TableEntry | null, args: Args): boolean {
    if (!this.transaction || entry?.name === "reset" || entry?.name === "quit") return false;
    this.submit(entry, args);
    return true;
  }

  /** True between a MULTI that went to the leader and its EXEC or DISCARD. */
  get isInTransaction(): boolean {
    return this.transaction;
  }

  /**
   * The error for the command if no leader was found in time, otherwise null. MULTI still succeeds
   * on this node, but every command of that transaction is refused, even once there is a leader
   * again. Otherwise the rest of a pipeline would run outside a transaction. On a stalled leader
   * the transaction can still run, so its commands wait like any others.
   */
  refusal(): string | null {
    const isLocal = this.client.session.transaction !== null;
    const refused = this.refused || (isLocal && !this.server.cluster!.view.isStalled);
    this.refused = false;
    return refused ? noLeader : null;
  }

  /** Returns false if the command must wait for `resume("leader")`. */
  ready(): boolean {
    if (this.relay === null) this.open();
    return this.isOpen;
  }

  private open(): void {
    this.known = this.present;
    this.relay = this.server.cluster!.relay(this.known, this);
  }

  private get present(): RelayedSession {
    const { protocol, address, session } = this.client;
    const { localAddress } = this.client.transport;
    const { db, name, user, tracking } = session;
    const tracked = tracking && {
      mode: tracking.mode,
      prefixes: tracking.prefixes,
      ignoresOwn: tracking.ignoresOwn,
      caching: tracking.caching,
    };
    return { user: user.name, address, localAddress, name, db, protocol, tracking: tracked };
  }

  /** Tells the leader about session changes made by local commands such as SELECT. */
  private update(): void {
    const { protocol, session } = this.client;
    const { db, name, tracking } = session;
    const known = this.known as RelayedSession;
    const isSame = db === known.db && protocol === known.protocol && name === known.name;
    const isTracked = tracking !== null || known.tracking !== null;
    if (isSame && session.user.name === known.user && !isTracked) return;
    const { present } = this;
    if (isTracked && JSON.stringify(present) === JSON.stringify(known)) return;
    this.flush();
    this.known = present;
    this.relay?.update(present);
  }

  /** See `ClientConnection.synchronize`. */
  async synchronize(): Promise<void> {
    while (!this.ready()) {
      await this.event();
      const text = this.refusal();
      if (text !== null) throw new CommandError(text);
      // Every further attempt would fail immediately.
      if (!this.server.relays || !this.server.clients.has(this.client.id)) return;
    }
    this.update();
    this.begin();
    // The leader responds even to an empty message.
    this.relay?.send(Buffer.alloc(0));
    while (this.inFlight) await this.event();
  }

  private event(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  private begin(): void {
    if (this.inFlight) return;
    this.inFlight = true;
    this.client.submitted();
  }

  /** Sends a command. `flush` must be called in the same tick. */
  submit(entry: TableEntry | null, args: Args): void {
    const { requests } = this;
    if (!this.transaction) {
      this.update();
      this.endCaching();
    }
    // The name precedes `args`.
    requests.addParsed(args.buffer, args.starts, args.ends, args.first + args.count);
    if (this.transaction && this.watchedCommands > 0) this.watchedCommands++;
    else
      this.watchedCommands =
        this.watches && !this.inFlight && !this.transaction && entry?.name === "multi" ? 1 : 0;
    this.begin();
    if (entry !== null) {
      // The commands of a transaction have not been checked, and may contain passwords.
      if (!this.transaction) showCommand(this.server, this.client, entry, args);
      this.note(entry.name);
    }
    // As on the leader, the socket keeps reading, so that it notices when the client disconnects.
    const mayWait = entry?.spec != null && specFor(entry, args).waits !== undefined;
    if (mayWait && !this.transaction) this.client.pause("blocked");
    if (requests.length >= collectedBytesMax) this.flush();
  }

  /** Called when the client closes its side while a command may be blocked on the leader. */
  abandon(): void {
    this.flush();
    if (this.inFlight) this.relay?.abandon();
  }

  /** CLIENT CACHING applies to one command, on the leader too. */
  private endCaching(): void {
    const { tracking } = this.known as RelayedSession;
    if (tracking === null || tracking.caching === null) return;
    this.known = { ...(this.known as RelayedSession), tracking: { ...tracking, caching: null } };
  }

  /** Tracks the client's transaction state. */
  private note(name: string): void {
    if (name === "multi") this.transaction = true;
    else if (name === "watch") this.watches = true;
    else if (this.transaction && (name === "exec" || name === "discard")) {
      if (name === "discard") this.watchedCommands = 0;
      this.executes = true;
      this.transaction = this.watches = false;
    } else if (name === "unwatch" && !this.transaction) this.watches = false;
  }

  flush(): void {
    const { relay, requests } = this;
    if (relay === null || requests.length === 0) return;
    relay.send(requests.take());
    if (relay.congested) this.client.pause("leader");
  }

  opened(): void {
    this.isOpen = true;
    this.client.resume("leader");
    this.wake();
  }

  writable(): void {
    this.client.resume("leader");
  }

  replies(bytes: Buffer, isWhole: boolean): void {
    this.unread += bytes.length;
    this.watchedCommands = 0;
    if (this.client.forward(bytes, isWhole)) this.drained();
  }

  changed(keys: readonly string[] | null): void {
    this.server.tracking.report(this.client, keys);
  }

  answered(db: number): void {
    const { client } = this;
    if (!this.inFlight || this.requests.length > 0) return;
    if (this.executes) {
      client.session.db = db;
      this.known = { ...(this.known as RelayedSession), db };
    }
    this.inFlight = this.executes = false;
    client.completed(1);
    this.wake();
  }

  /** Called when the client has read all replies. */
  drained(): void {
    const { unread } = this;
    this.unread = 0;
    if (unread > 0) this.relay?.consumed(unread);
  }

  closed(error: StrongroomError | null): void {
    // Otherwise the client's cached values would become stale without notice.
    const tracks = this.isOpen && this.client.session.tracking !== null;
    if (isStrongroomError(error, "NODE_NOT_LEADER")) this.failWatchedTransaction();
    const holdsState = this.inFlight || this.transaction || tracks;
    if (this.watches) loseWatches(this.client.session);
    this.relay = null;
    this.isOpen = this.watches = false;
    this.unread = 0;
    if (error === null || holdsState) this.client.kill();
    else {
      this.refused = isStrongroomError(error, "CLUSTER_NO_LEADER");
      this.client.resume("leader");
    }
    this.wake();
  }

  /** Answers a watched transaction that reached the leader after it had resigned. */
  private failWatchedTransaction(): void {
    if (this.watchedCommands === 0 || this.transaction) return;
    this.replies(interruptedReplies(this.watchedCommands - 2), true);
    this.answered(this.client.session.db);
  }

  /** Ends the session on the leader, as RESET and closing the connection do. */
  close(): void {
    this.relay?.close();
    this.relay = null;
    this.isOpen = this.inFlight = this.transaction = this.watches = false;
  }
}
