/**
 * Collects the replies of many connections during a tick, and sends them with one call at its end.
 * Hazard: replies of one connection must stay in order. If a socket does not accept all bytes, its
 * transport keeps the rest and all later regions.
 * @module
 */

import { afterTick } from "../../platform/net/after-tick.ts";
import type { NativeSocket, NativeSockets } from "../../platform/net/sockets.ts";
import type { BufferPool, Chunk } from "../../resp/pool.ts";

/** A transport that sends through the outbox. */
export interface Sender {
  readonly socket: NativeSocket;
  /** Bytes that the socket has not accepted. They must be sent before anything else. */
  readonly unsentBytes: number;
  /**
   * Reports that only `sent` bytes of a region were sent, or, if negative, that the socket is
   * broken.
   */
  unsent(chunk: Chunk, from: number, to: number, sent: number): void;
}

const rowsMax = 512;
/** Number of integers per row. */
const row = 4;
/** Send before the end of the tick at this size, while the replies are still in the CPU cache. */
const bytesMax = 128 * 1024;
const EAGAIN = -11;

export class Outbox {
  private readonly sockets: NativeSockets;
  private readonly pool: BufferPool;
  private readonly rows = new Int32Array(rowsMax * row);
  private readonly senders: Sender[] = [];
  private readonly chunks: Chunk[] = [];
  private count = 0;
  private bytes = 0;
  private scheduled = false;

  constructor(sockets: NativeSockets, pool: BufferPool) {
    this.sockets = sockets;
    this.pool = pool;
  }

  /** Sends the region at the end of this tick or earlier. */
  add(sender: Sender, chunk: Chunk, from: number, to: number): void {
    if (chunk.base < 0) {
      this.send();
      // The transport may still hold earlier output, even if the socket is writable again.
      if (sender.unsentBytes > 0) sender.unsent(chunk, from, to, 0);
      else this.sendAlone(sender, chunk, from, to);
      return;
    }
    const at = this.count * row;
    const { rows } = this;
    rows[at] = sender.socket.place;
    rows[at + 1] = chunk.base + from;
    rows[at + 2] = to - from;
    this.senders[this.count] = sender;
    this.chunks[this.count] = chunk;
    this.count++;
    this.bytes += to - from;
    if (this.count === rowsMax || this.bytes >= bytesMax) this.send();
    else if (!this.scheduled) {
      this.scheduled = true;
      afterTick(this.handled);
    }
  }

  private readonly handled = (): void => {
    this.scheduled = false;
    this.send();
  };

  /**
   * Sends a region outside the shared memory. It is long, so a separate system call is justified.
   */
  private sendAlone(sender: Sender, chunk: Chunk, from: number, to: number): void {
    const sent = sender.socket.send(chunk.buffer, from, to - from);
    if (sent === to - from) this.pool.give(chunk);
    else sender.unsent(chunk, from, to, sent);
  }

  /** Sends all collected regions. */
  send(): void {
    const { count, rows, senders, chunks, pool } = this;
    if (count === 0) return;
    this.count = this.bytes = 0;
    this.sockets.calls.socketsSendMany(rows, count, pool.memory);
    for (let n = 0; n < count; n++) {
      const at = n * row;
      const chunk = chunks[n];
      const sent = rows[at + 3];
      if (sent === rows[at + 2]) {
        pool.give(chunk);
        continue;
      }
      const from = rows[at + 1] - chunk.base;
      const to = from + rows[at + 2];
      senders[n].unsent(chunk, from, to, sent === EAGAIN ? 0 : sent);
    }
  }
}
