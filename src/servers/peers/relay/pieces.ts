/**
 * Bytes that wait because the other node takes no more. They are sent in pieces, in order.
 * @module
 */
import type { PeerStream } from "../stream.ts";
import { pieceBytesMax } from "./messages.ts";

export class Pieces {
  /** Number of waiting bytes. */
  bytes = 0;
  /** Number of messages sent. */
  sent = 0;
  private readonly head: Uint8Array;
  private readonly partHead: Uint8Array;
  private waiting: Buffer[] = [];

  /**
   * @param head - Begins each message.
   * @param partHead - Begins a message after which more bytes wait already.
   */
  constructor(head: Uint8Array, partHead = head) {
    this.head = head;
    this.partHead = partHead;
  }

  /** @param bytes - Must not change any more. */
  add(bytes: Buffer): void {
    this.waiting.push(bytes);
    this.bytes += bytes.length;
  }

  /** Sends as much as the other node takes. */
  send(stream: PeerStream): void {
    for (let next = this.waiting[0]; next !== undefined; next = this.waiting[0]) {
      if (stream.congested) return;
      const piece = next.subarray(0, pieceBytesMax);
      this.bytes -= piece.length;
      stream.send(this.bytes > 0 ? this.partHead : this.head, piece);
      this.sent++;
      if (piece.length === next.length) this.waiting.shift();
      else this.waiting[0] = next.subarray(pieceBytesMax);
    }
  }
}
