/**
 * The output of one connection: when its replies are passed to the socket, and how many of them may
 * remain unread. Hazard: a client that never reads would exhaust memory, so it is disconnected at
 * the limits of `output-limits.ts`.
 * @module
 */

import { outputGate } from "../../../base/output-gate.ts";
import type { BufferPool } from "../../../resp/pool.ts";
import { type OutputGuard, RespWriter } from "../../../resp/writer.ts";
import type { ConnectionServer, ParkedConnection, Transport } from "../connection-api.ts";
import { delayedBytesMax, outputBytesHigh, UnreadOutput } from "../output-limits.ts";
import type { Session } from "../session.ts";
import type { ConnectionMemory } from "./memory.ts";

type Server = Pick<
  ConnectionServer,
  "flushAtTickEnd" | "flushSoon" | "host" | "nowMs" | "outputLimits" | "totalOutput"
>;

interface Owner extends ParkedConnection {
  readonly session: Pick<Session, "subscriptionReport">;
  readonly memory: Pick<ConnectionMemory, "disconnectForOutput">;
  readonly totals: { outputBytes: number };
  activeMs: number;
  readonly closed: boolean;
  readonly ending: boolean;
  readonly idle: boolean;
  readonly listens: boolean;
  /** The replies have been discarded, so no further command may run. */
  outputDropped(): void;
}

export class ConnectionOutput implements OutputGuard {
  readonly writer: RespWriter;
  private readonly server: Server;
  private readonly owner: Owner;
  private readonly transport: Transport;
  private readonly unread: UnreadOutput;
  /** In the server's list of connections to flush at the end of the tick. */
  private listed = false;

  constructor(server: Server, owner: Owner, transport: Transport, pool: BufferPool) {
    this.server = server;
    this.owner = owner;
    this.transport = transport;
    this.writer = new RespWriter(pool, this);
    this.unread = new UnreadOutput(server.outputLimits, server.host.clock);
  }

  /** Collects the replies to newly received commands until `uncork`, without scheduling a flush. */
  cork(): void {
    this.listed = true;
  }

  /** @param isReplyNear - True if a write is being logged. Short output is sent with its reply. */
  uncork(isReplyNear: boolean): void {
    this.listed = false;
    const { pending } = this.writer;
    if (this.owner.ending) this.flush();
    else if (pending === 0) return;
    else if (isReplyNear && pending <= delayedBytesMax) this.server.flushSoon(this.owner);
    else this.flush();
  }

  /** Sends the replies in the middle of a pipeline if they are long. @returns whether they were. */
  sendIfLong(): boolean {
    const highBytes = Math.min(outputBytesHigh, this.server.totalOutput.shareBytes);
    if (this.writer.pending <= highBytes || this.unread.isOver) return false;
    this.send();
    return true;
  }

  /** Passes the replies to the socket, and ends a closing connection after the last one. */
  flush(): void {
    this.listed = false;
    if (this.owner.closed || this.enforceLimit()) return;
    if (this.writer.pending > 0) {
      this.owner.activeMs = this.server.nowMs;
      this.send();
    }
    if (this.owner.ending && this.owner.idle) this.transport.end();
  }

  /** A command inside a log entry, such as CLIENT UNPAUSE, may let other connections run. */
  private send(): void {
    if (outputGate.isClosed) return;
    if (this.owner.session.subscriptionReport === "awaited" && !this.owner.ending) return;
    this.owner.totals.outputBytes += this.writer.pending;
    this.writer.joinRegions();
    this.transport.flush();
  }

  /** Must be called after a reply is written. It is then sent at the end of the tick. */
  wake(): void {
    if (this.owner.closed || this.enforceLimit()) return;
    const unread = this.writer.pending + this.transport.unsentBytes;
    if (this.listed || (unread === 0 && !this.owner.ending)) return;
    this.listed = true;
    this.server.flushAtTickEnd(this.owner);
  }

  /** Checks the limits while a reply is written. The connection is closed after its command. */
  overflows(bytes: number, mayRefuse: boolean): boolean {
    const { hardBytes } = this.server.outputLimits.of(this.owner.listens);
    if (hardBytes > 0 && bytes + this.transport.unsentBytes >= hardBytes) this.drop();
    else this.server.totalOutput.grows(this, bytes - this.writer.pending, mayRefuse);
    return this.unread.isOver;
  }

  get unreadBytes(): number {
    const { pending, delayedBytes } = this.writer;
    return this.unread.isOver ? 0 : pending + delayedBytes + this.transport.unsentBytes;
  }

  /** A long value stays in memory until its last byte has been sent. */
  get heldBytes(): number {
    return this.unread.isOver ? 0 : this.unreadBytes + (this.transport.sentHeldBytes ?? 0);
  }

  drop(): void {
    if (this.unread.isOver || this.owner.closed) return;
    this.writer.close();
    this.unread.isOver = true;
    this.owner.outputDropped();
    this.server.flushAtTickEnd(this.owner);
  }

  /** Closes the connection if it has too much unread output. @returns whether it is closed. */
  enforceLimit(): boolean {
    if (!this.owner.closed && this.unread.exceeds(this.unreadBytes, this.owner))
      this.owner.memory.disconnectForOutput();
    return this.owner.closed;
  }
}
