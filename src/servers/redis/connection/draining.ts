/**
 * Chooses the moment at which a stopping node ends a client's connection. Hazard: a pool checks
 * for the end of the stream before each use, and then reconnects without an error. A command fails
 * only if the client sends it before that end has arrived, so the end must not surprise the client:
 *
 * 1. A connection that looks open is served, until `graceMs` have passed.
 * 2. A connection that is in use ends together with a reply. The socket holds replies back until
 *    all commands are answered, and a client that is waiting for them sends nothing.
 * 3. Any other connection ends once it has been silent for `lingerMs`.
 * 4. No connection ends between WATCH or MULTI and EXEC, until `graceMs` have passed.
 *
 * Only the output ends at first, because a command that arrives after the close resets the
 * connection, which discards replies (RFC 9112, section 9.6).
 * See docs/design/clients.md#handovers.
 * @module
 */
import type { RespWriter } from "../../../resp/writer.ts";
import type { Transport } from "../connection-api.ts";

const lingerMs = 100;
/** After this time, further input is discarded, because some clients never pause. */
const graceMs = 500;

interface DrainedConnection {
  readonly transport: Transport;
  readonly writer: Pick<RespWriter, "close">;
  readonly activeMs: number;
  /** True if all complete commands have been answered, and the socket has taken the replies. */
  readonly isAnswered: boolean;
  /** True if the client has sent only a part of a command or of a transaction. */
  readonly expectsMore: boolean;
  closeAfterReplies(): void;
}

export class Draining {
  private readonly client: DrainedConnection;
  private readonly beginMs: number;
  /**
   * The time of the previous check. After a long tick, timers run before sockets are read, so only
   * the silence up to that time is certain.
   */
  private checkedMs = Number.NEGATIVE_INFINITY;
  private isUsed = false;
  private isLate = false;
  private isHalfClosed = false;
  private hasDiscarded = false;

  constructor(client: DrainedConnection, nowMs: number) {
    this.client = client;
    this.beginMs = nowMs;
    if (!client.isAnswered) this.holdReplies();
  }

  /** Called for each piece of input. @returns false if it must be discarded. */
  receive(): boolean {
    if (this.isLate || this.isHalfClosed) this.hasDiscarded = true;
    else this.holdReplies();
    return !this.hasDiscarded;
  }

  private holdReplies(): void {
    this.isUsed = true;
    this.client.transport.cork?.(true);
  }

  /** Call every few milliseconds, until the connection has closed. */
  check(nowMs: number): void {
    const { client } = this;
    const isSilent = this.checkedMs - client.activeMs >= lingerMs;
    this.checkedMs = nowMs;
    this.isLate ||= nowMs - this.beginMs >= graceMs;
    if (!client.isAnswered) return;
    if (client.expectsMore && !this.isLate) client.transport.cork?.(false);
    // A client that is still sending must close the connection itself, once it has read the end.
    else if (isSilent && !this.hasDiscarded) client.closeAfterReplies();
    else if ((this.isUsed || this.isLate) && !this.isHalfClosed) this.halfClose();
  }

  private halfClose(): void {
    const { client } = this;
    if (client.transport.halfClose === undefined) {
      client.closeAfterReplies();
      return;
    }
    this.isHalfClosed = true;
    client.writer.close();
    client.transport.halfClose();
  }
}
