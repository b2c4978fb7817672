/**
 * Buffers bytes while the other node is not accepting more, and sends them in order, in chunks.
 * @module
 */
import { longBytes } from "../frames.ts";
import type { PeerStream } from "../stream.ts";
import { pieceBytesMax } from "./messages.ts";

export class Pieces {
  /** Number of waiting bytes. */
  bytes = 0;
  /** Number of messages sent. */
  sent = 0;
  private readonly head: Uint8Array;
  private readonly partHead: Uint8Array;
  private readonly waiting: { bytes: Buffer; readonly isWhole: boolean }[] = [];

  /**
   * @param head - The prefix of a message that ends where a command or a reply ends.
   * @param partHead - The prefix of every other message.
   */
  constructor(head: Uint8Array, partHead = head) {
    this.head = head;
    this.partHead = partHead;
  }

  /**
   * @param bytes - Must not be modified afterwards.
   * @param isWhole - False if they may end in the middle of a reply.
   */
  add(bytes: Buffer, isWhole: boolean): void {
    this.waiting.push({ bytes, isWhole });
    this.bytes += bytes.length;
  }

  /**
   * Sends one piece without keeping a reference to it, if nothing has to wait.
   * @returns false if the caller must use `add`.
   */
  sendNow(stream: PeerStream, bytes: Buffer, isWhole: boolean): boolean {
    if (this.bytes > 0 || stream.congested || bytes.length >= longBytes) return false;
    if (stream.awaitsLink()) return false;
    stream.send(isWhole ? this.head : this.partHead, bytes);
    this.sent++;
    return true;
  }

  /** Sends as much as the other node accepts. */
  send(stream: PeerStream): void {
    for (let next = this.waiting[0]; next !== undefined; next = this.waiting[0]) {
      if (stream.congested || stream.awaitsLink()) return;
      const piece = next.bytes.subarray(0, pieceBytesMax);
      const isLast = piece.length === next.bytes.length;
      this.bytes -= piece.length;
      stream.send(isLast && next.isWhole ? this.head : this.partHead, piece);
      this.sent++;
      if (isLast) this.waiting.shift();
      else next.bytes = next.bytes.subarray(pieceBytesMax);
    }
  }
}
