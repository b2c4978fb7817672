/**
 * The state of a connection that commands read and change.
 * @module
 */

import { RespParser } from "../../../resp/parser.ts";
import type { BufferPool } from "../../../resp/pool.ts";
import type { Reply } from "../../../resp/reply.ts";
import { type OutputGuard, RespWriter } from "../../../resp/writer.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { Session, TableEntry } from "../context.ts";
import type { QueuedCommand } from "../engine-api.ts";
import { mayRead, notesReads } from "../tracking.ts";
import { ReplyQueue } from "./reply-queue.ts";
import { needsPassword, newSession, subscriptions } from "./session.ts";

export abstract class ClientState implements OutputGuard {
  readonly id: number;
  readonly writer: RespWriter;
  readonly sinceMs: number;
  activeMs: number;
  lastCommand = "NULL";
  closed = false;
  session: Session;
  protected readonly server: ConnectionServer;
  protected readonly parser: RespParser;
  protected readonly order = new ReplyQueue();
  /** A submitted command that reads keys for CLIENT TRACKING, such as PFCOUNT. */
  private noting: QueuedCommand | null = null;
  /** Commands need further checks. */
  protected guarded = false;
  /** The barrier or the promise that the waiting command needs has completed. */
  protected passed = false;
  /** True if this node has checked that it leads since the current commands arrived. */
  protected confirmed = false;
  /** Reads are noted for CLIENT TRACKING. */
  protected tracked = false;
  /** The user may not run everything. */
  protected restricted = false;

  constructor(server: ConnectionServer, id: number, pool: BufferPool) {
    this.server = server;
    this.id = id;
    this.writer = new RespWriter(pool, this);
    this.parser = new RespParser(server.limits);
    this.session = newSession(server.users);
    this.sinceMs = this.activeMs = server.nowMs;
    this.refresh();
  }

  abstract overflows(bytes: number): boolean;
  abstract kill(): void;

  abandon(): void {
    this.kill();
  }

  get reply(): Reply {
    return this.writer;
  }
  get out(): Reply {
    return this.writer;
  }
  get protocol(): 2 | 3 {
    return this.writer.resp3 ? 3 : 2;
  }
  set protocol(protocol: 2 | 3) {
    this.writer.resp3 = protocol === 3;
  }

  /** The user whose permissions apply to scripts; null: everything is allowed. */
  protected get scriptUser(): string | null {
    return this.restricted ? this.session.user.name : null;
  }

  mute(muted: boolean): void {
    this.writer.muted = muted;
  }

  refresh(): void {
    const { session, server } = this;
    const isUnknown = needsPassword(server.users, session);
    this.parser.authenticated = !isUnknown;
    this.restricted = !session.user.unrestricted;
    const { tracking } = session;
    this.tracked = tracking !== null && tracking.mode !== "broadcast";
    this.guarded =
      isUnknown ||
      // CLIENT CACHING is valid for one command.
      (this.tracked && tracking?.mode !== "all") ||
      session.transaction !== null ||
      session.replies !== "on" ||
      subscriptions(session) > 0;
  }
  protected get idle(): boolean {
    return this.order.idle;
  }

  submitted(): void {
    this.order.submitted++;
  }

  /** Call it when `count` submissions have their replies. */
  protected answered(count: number): void {
    this.order.completed += count;
    this.noteReads();
  }

  /** True if CLIENT TRACKING has to know the keys that the command reads. */
  protected notes(entry: TableEntry): boolean {
    return this.tracked && mayRead(entry) && notesReads(this.session);
  }

  noted({ spec, args }: QueuedCommand): void {
    const entry = this.server.entryOf.get(spec as CommandSpec);
    const client = this.server.clients.get(this.id);
    if (entry !== undefined && client !== undefined)
      this.server.tracking.note(client, entry.access, args);
  }

  /** Notes the keys of the last submission when it has its reply. */
  protected noteLater(command: QueuedCommand): void {
    this.noting = command;
    this.noteReads();
  }

  private noteReads(): void {
    if (this.noting === null || this.order.submitted > this.order.completed) return;
    this.noted(this.noting);
    this.noting = null;
  }
}
