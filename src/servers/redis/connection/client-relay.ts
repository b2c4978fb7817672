/**
 * Relays one client's commands to the group's leader, and the leader's replies to the client. A
 * follower relays commands rather than connections. It runs those that concern the connection
 * itself, so that idle clients stay connected when the leader changes.
 *
 * ```
 * client ──► Dispatcher ──► ClientRelay ──► peers/relay/outgoing.ts           on the follower
 *                                                    │ one stream per client
 *            Dispatcher ◄── Connection ◄─── peers/relay/incoming.ts           on the leader
 * ```
 *
 * The relay is in one of these states:
 *
 * - Closed. The next command that needs the leader opens it.
 * - Opening. The command waits. If no leader accepts the client within five seconds, it gets
 *   CLUSTERDOWN, which is safe because nothing has been sent.
 * - Open, and either idle or `inFlight`. The leader reports when it has answered all commands.
 * - Draining. New commands wait, and the relay closes as soon as it is idle.
 *
 * Invariants:
 *
 * 1. Replies stay in order. The connection counts all commands in flight as one pending write, so
 *    that this node's own replies follow theirs.
 * 2. A command that may have been executed is never sent again. Only a blocking command that the
 *    leader hands back, without any effect, is repeated.
 * 3. The leader knows the client's user, database and protocol before it gets a command that
 *    depends on them.
 * 4. Tracked keys exist only on the leader, so a tracking client is told to drop its cache when the
 *    relay ends. Watches exist on both nodes, and outlast the relay (`shared-watches.ts`). So do
 *    the scripts of EVAL_RO (`replica/api/sent-scripts.ts`).
 *
 * Example: the leader crashes while one client's INCR is in flight, and another client is idle. The
 * INCR may or may not be in the log, and neither an error nor a second attempt would be safe. So
 * that client's connection is closed without a reply, as in a Redis failover. The idle client stays
 * connected, and its next command opens a relay to the new leader. In a handover, the leader
 * instead answers everything that it was sent while the relay drains, and no connection is closed.
 *
 * See docs/design/replication.md#peer-connections and docs/design/clients.md#handovers.
 * @module
 */

import { isStrongroomError, type StrongroomError } from "../../../base/errors.ts";
import type { SentScript, SentScripts } from "../../../replica/api/sent-scripts.ts";
import { RequestWriter } from "../../../resp/requests.ts";
import type { Args } from "../../../state/commands/args.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { discardReply } from "../../../state/machine/discard.ts";
import type { ClientConnection } from "../client-connection.ts";
import { originOf } from "../client-ids.ts";
import type { Relay, RelayEvents, RelayedSession, WatchMessage } from "../cluster-api.ts";
import type { ConnectionServer, PauseReason } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import { showRelayed } from "../monitor/monitor.ts";
import type { Transaction } from "../session.ts";
import { isStateless, mayBlock, specFor } from "./command-checks.ts";
import { QueuedReplies } from "./queued-replies.ts";
import { subscriptions, unwatchAll } from "./session.ts";
import { SharedWatches } from "./shared-watches.ts";

/** Commands are sent at the end of a tick, or earlier if they reach this size. */
const collectedBytesMax = 64 * 1024;
/**
 * The delay after which a client is told once more to drop its cache. node-redis 6.3 still caches a
 * reply that arrives together with the first message, and no leader would ever invalidate it.
 */
const reminderMs = 500;
/** Server commands that involve the data, the watches or the order of messages. */
const leaderCommands = new Set([
  "acl|deluser",
  "acl|load",
  "acl|setuser",
  "acl|unblock",
  "ft.config|set",
  "memory|usage",
  "migrate",
  "publish",
  "spublish",
  "unwatch",
  "wait",
  "waitaof",
  "watch",
]);

/** Server commands that pipelines contain, and that change the session. */
const sessionCommands = new Set(["client|caching", "select"]);

export const noLeader =
  "CLUSTERDOWN the cluster currently has no leader; the command was not executed, try again";

/** The client's connection to this node. */
export interface RelayedConnection extends ClientConnection {
  readonly sentScripts: SentScripts | null;
  /** Begins and ends a pending write that represents all commands in flight. */
  submitted(): void;
  completed(count: number): void;
  resume(from: PauseReason): void;
  /** Pauses the parser until `resume`. */
  pause(reason: PauseReason): void;
  /** Runs the blocking command again, once the earlier commands have been answered. */
  repeat(words: readonly Buffer[]): void;
  /** Passes the replies to the socket. */
  flush(): void;
  /** Reports the connection's memory, which may cause it to be closed. */
  countMemory(): void;
}

export class ClientRelay implements RelayEvents {
  /** True while the leader has not answered all commands. */
  inFlight = false;
  /** True if the relay closes once it is idle. Until then, the client's next command waits. */
  isDraining = false;
  /** True while an EXEC or SELECT is in flight, which may change the selected database. */
  executes = false;
  private readonly client: RelayedConnection;
  private readonly server: ConnectionServer;
  private relay: Relay | null = null;
  private isOpen = false;
  private readonly requests = new RequestWriter();
  private readonly queued = new QueuedReplies();
  /** True if the leader is watching keys for the client. */
  private watches = false;
  /** Null while the relay is closed, or if the client has ended its watches on this node. */
  private shared: SharedWatches | null = null;
  /** True while the leader does not know the prefixes that the client is already tracking. */
  private missesChanges = false;
  /** The session on the leader. */
  private known: RelayedSession | null = null;
  /** Replies that the client has not read yet. */
  private unread = 0;
  private refused = false;
  /** Called on the relay's next event. */
  private wake: () => void = () => {};
  private cancelReminder: () => void = () => {};

  constructor(client: RelayedConnection, server: ConnectionServer) {
    this.client = client;
    this.server = server;
  }

  get isWatching(): boolean {
    return this.watches;
  }

  get unsentBytes(): number {
    return this.relay?.unsentBytes ?? 0;
  }

  /** True if the leader may hold back further replies until `drained` is called. */
  get throttlesLeader(): boolean {
    return this.inFlight && this.unread > 0;
  }

  /** True if the leader has to run the command. RESET also ends the session there. */
  needs(entry: TableEntry, args: Args): boolean {
    if (entry.name === "reset" && !this.inFlight) this.close();
    const { transaction, localReads } = this.client.session;
    if (transaction !== null)
      return (
        !transaction.aborted &&
        (entry.name === "exec" || (entry.name === "discard" && this.watches))
      );
    if (entry.name === "config|set") return this.changesShared(args);
    if (entry.spec === null) return leaderCommands.has(entry.name) || this.joinsPipeline(entry);
    // A local read could return a value that is older than the WATCH.
    if (!localReads || this.watches || this.watchesAlone || entry.isWrite) return true;
    return specFor(entry, args) !== entry.spec || !this.server.cluster!.view.mayReadLocally;
  }

  /**
   * This node could answer such a command only after the leader's replies, and the client's later
   * writes would miss their batch. A subscriber's PING must follow this node's messages, however.
   */
  private joinsPipeline(entry: TableEntry): boolean {
    if (!this.inFlight) return false;
    if (entry.name === "ping") return subscriptions(this.client.session) === 0;
    return isStateless(entry) || sessionCommands.has(entry.name);
  }

  /** Gives a relayed SELECT or CLIENT CACHING the same effect on this node. */
  private mirror(entry: TableEntry, args: Args): void {
    const { client, server } = this;
    try {
      void entry.server?.run?.({ server, client, args, reply: discardReply });
    } catch (error) {
      // The leader replies with the same error.
      if (!(error instanceof CommandError)) throw error;
    }
    this.known = this.present;
    if (entry.name === "select") this.executes = true;
  }

  /** True if the client has watches that the leader does not know yet. */
  private get watchesAlone(): boolean {
    return this.client.session.watches.length > 0 && this.shared?.isShared !== true;
  }

  /**
   * Gives the leader the watches from before this relay, if the command depends on them.
   * @returns false if the command must wait until the relay is idle.
   */
  shareWatches({ name }: TableEntry): boolean {
    if (!this.watchesAlone || (name !== "exec" && name !== "watch")) return true;
    this.watches = true;
    this.shared?.share();
    this.requestAnswer();
    return false;
  }

  watching(message: WatchMessage): void {
    this.shared?.receive(message);
    if (message.kind !== "keys") return;
    if (this.shared?.hasQuestion === true) this.requestAnswer();
    this.client.countMemory();
  }

  sentScripts(scripts: readonly SentScript[]): void {
    for (const script of scripts) this.client.sentScripts?.add(script);
    this.client.countMemory();
  }

  /** Keeps the relay in flight until the leader has dealt with everything that was sent. */
  private requestAnswer(): void {
    this.begin();
    // The leader responds even to an empty message.
    this.relay?.send(Buffer.alloc(0));
  }

  /** True if CONFIG SET names a parameter that all nodes share. */
  private changesShared(args: Args): boolean {
    for (let i = 0; i < args.count; i += 2)
      if (this.server.settings.isReplicated(args.beginning(i, 64).toLowerCase())) return true;
    return false;
  }

  /** The error for the command if no leader was found in time, otherwise null. */
  refusal(): string | null {
    const { refused } = this;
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
    const scripts = this.client.sentScripts?.since(this.server.engine.scriptsFlushedAt) ?? [];
    const relay = this.server.cluster!.relay({ ...this.known, scripts }, this);
    this.relay = relay;
    this.shared = new SharedWatches(this.server, this.client.session, relay);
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
    const client = { origin: originOf(this.server, this.client), address, localAddress, name };
    const { noTouch, passwordDigest, usesCertificate } = session;
    const generation = this.server.users.generationOf(user.name);
    const login = { user: user.name, generation, passwordDigest, usesCertificate };
    return { ...client, ...login, db, protocol, noTouch, tracking: tracked };
  }

  /** Tells the leader about session changes made by local commands such as SELECT. */
  private update(): void {
    const { protocol, session } = this.client;
    const { db, name, tracking, noTouch } = session;
    const known = this.known as RelayedSession;
    const isSame = db === known.db && protocol === known.protocol && name === known.name;
    const isTracked = tracking !== null || known.tracking !== null;
    const isSameLogin =
      session.user.name === known.user && session.passwordDigest === known.passwordDigest;
    if (isSame && isSameLogin && noTouch === known.noTouch && !isTracked) return;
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
    this.flush();
    this.known = this.present;
    this.relay?.update(this.known);
    this.requestAnswer();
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
  submit(entry: TableEntry, args: Args): void {
    const { client } = this;
    this.update();
    if (sessionCommands.has(entry.name)) this.mirror(entry, args);
    else this.endCaching();
    const { transaction } = client.session;
    if (transaction !== null) this.submitQueued(transaction, entry.name === "exec");
    else if (entry.name === "watch") this.watches = true;
    else if (entry.name === "unwatch") {
      this.watches = false;
      if (this.watchesAlone) unwatchAll(client.session);
    }
    this.begin();
    showRelayed(this.server, client, entry, args);
    // As on the leader, the socket keeps reading, so that it notices when the client disconnects.
    if (mayBlock(entry, args)) client.pause("blocked");
    this.add(args);
  }

  /** Sends the transaction that this node has queued, ahead of its EXEC or DISCARD. */
  private submitQueued({ commands, local }: Transaction, isExec: boolean): void {
    const { client } = this;
    // Behind other commands in flight, the client gets the leader's replies instead of this node's.
    if (!this.inFlight) this.queued.expect(commands.length + 1, isExec);
    // A queued SELECT affects the next command.
    if (local) client.pause("order");
    this.requests.add([this.server.table.renames.nameOf("multi")]);
    for (const { args } of commands) this.add(args);
    this.executes = true;
    this.watches = false;
    client.session.transaction = null;
    client.refresh();
  }

  private add({ buffer, starts, ends, first, count }: Args): void {
    // The name precedes the arguments.
    this.requests.addParsed(buffer, starts, ends, first + count);
    if (this.requests.length >= collectedBytesMax) this.flush();
  }

  /** Ends the watches of a transaction that has failed on this node. */
  unwatch(): void {
    if (!this.watches) return;
    this.watches = false;
    this.shared?.close();
    this.shared = null;
    // The user may not be allowed to run UNWATCH.
    this.drain(null);
  }

  drain(unfinished: readonly Buffer[] | null): void {
    if (unfinished !== null) this.client.repeat(unfinished);
    this.isDraining = true;
    this.client.refresh();
    if (!this.inFlight) this.leave();
  }

  /** Closes the idle relay. The client's next command opens another one, if it still needs one. */
  private leave(): void {
    const wasTracked = this.isOpen || this.missesChanges;
    this.close();
    if (wasTracked) this.renewTracking();
    this.client.resume("leader");
    this.wake();
  }

  /** Makes a tracking client drop its cache, because the next leader does not know its keys. */
  renewTracking(): void {
    const { session, relayed } = this.client;
    const hasPrefixes = session.tracking?.mode === "broadcast" && !session.localReads;
    this.missesChanges = hasPrefixes && !relayed && this.server.relays && !this.ready();
    this.changed(null);
    if (session.tracking === null) return;
    this.cancelReminder();
    this.cancelReminder = this.server.host.later(reminderMs, () => this.changed(null));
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

  flush(): void {
    const { relay, requests } = this;
    if (relay === null || requests.length === 0) return;
    relay.send(requests.take());
    // A client that is not reading gets no further reply until it has sent its whole pipeline.
    if (relay.congested || (relay.backlogged && this.unread === 0)) this.client.pause("leader");
  }

  opened(): void {
    this.isOpen = true;
    if (this.missesChanges) this.renewTracking();
    this.client.resume("leader");
    this.wake();
  }

  writable(): void {
    this.client.resume("leader");
  }

  replies(bytes: Buffer, isWhole: boolean): void {
    this.unread += bytes.length;
    const rest = this.queued.left > 0 ? this.queued.remove(bytes) : bytes;
    if (rest === null) this.client.kill();
    else if (this.client.forward(rest, isWhole)) this.drained();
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
    if (this.isDraining) this.leave();
    this.wake();
  }

  /** Called when the connection has room for more replies. */
  drained(): void {
    const { unread } = this;
    this.unread = 0;
    if (unread > 0) this.relay?.consumed(unread);
  }

  closed(error: StrongroomError | null): void {
    this.refused = isStrongroomError(error, "CLUSTER_NO_LEADER");
    if (error !== null && !this.inFlight && !(this.refused && this.missesChanges)) {
      this.leave();
      return;
    }
    this.client.flush();
    this.client.kill();
    this.wake();
  }

  /** Ends the session on the leader, as RESET and closing the connection do. */
  close(): void {
    this.relay?.close();
    this.shared?.close();
    this.relay = this.shared = null;
    this.unread = 0;
    this.isOpen = this.inFlight = this.isDraining = this.watches = this.missesChanges = false;
    this.client.refresh();
  }
}
