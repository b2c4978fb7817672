// The stream of a term's Pub/Sub messages. Integers are big-endian. The request and every frame
// begin with `type u8 | number u48`:
//
//   to the leader    request  0 | the last entry before the wanted term, or 0 for the current term
//                    marker   1 | a number that the leader sends back behind all earlier messages
//   to the follower  start    0 | 0
//                    marker   1 | that number
//                    batch    2 | the leader's applied index | message*
//                    end      3 | the last entry of the term
//
//   message: kind u8 (0 channel, 1 shard channel) | name length u32 | length u32 | name | message
/**
 * Encodes and delivers batches of Pub/Sub messages.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { MessageKind } from "../../redis/cluster-api.ts";
import type { PubSub } from "../../redis/context.ts";

export const feedTypes = { start: 0, marker: 1, batch: 2, end: 3 } as const;
export const headBytes = 7;
const messageHeadBytes = 9;
const bufferBytes = 64 * 1024;

export function setHead(frame: Buffer, type: number, number: number): Buffer {
  frame[0] = type;
  frame.writeUIntBE(number, 1, 6);
  return frame;
}

export const frameOf = (type: number, number: number): Buffer =>
  setHead(Buffer.alloc(headBytes), type, number);

export const numberIn = (frame: Buffer): number => frame.readUIntBE(1, 6);

/** Collects messages in batches, whose heads the caller fills in. */
export class BatchWriter {
  /** The size of the messages since the last `take`. */
  bytes = 0;
  private full: Buffer[] = [];
  /** The open batch is `buffer[start, end)`. Earlier bytes belong to batches that were taken. */
  private buffer = Buffer.alloc(0);
  private start = 0;
  private end = 0;

  add(kind: MessageKind, channel: string, message: Buffer): void {
    const size = messageHeadBytes + channel.length + message.length;
    if (this.end + headBytes + size > this.buffer.length) {
      this.closeBatch();
      this.buffer = Buffer.allocUnsafeSlow(Math.max(bufferBytes, headBytes + size));
      this.start = this.end = 0;
    }
    const { buffer } = this;
    const at = this.end === this.start ? this.end + headBytes : this.end;
    buffer[at] = kind === "channels" ? 0 : 1;
    buffer.writeUInt32BE(channel.length, at + 1);
    buffer.writeUInt32BE(message.length, at + 5);
    buffer.write(channel, at + messageHeadBytes, "latin1");
    buffer.set(message, at + messageHeadBytes + channel.length);
    this.end = at + size;
    this.bytes += size;
  }

  private closeBatch(): void {
    if (this.end > this.start) this.full.push(this.buffer.subarray(this.start, this.end));
    this.start = this.end;
  }

  take(): Buffer[] {
    this.closeBatch();
    const { full } = this;
    this.full = [];
    this.bytes = 0;
    if (this.buffer.length > bufferBytes) {
      this.buffer = Buffer.alloc(0);
      this.start = this.end = 0;
    }
    return full;
  }
}

const endOfMessage = (batch: Buffer, at: number): number =>
  at + messageHeadBytes + batch.readUInt32BE(at + 1) + batch.readUInt32BE(at + 5);

/** @throws PEER_REFUSED, or RangeError if the frame ends inside a number. */
export function checkFrame(frame: Buffer): void {
  let at = headBytes;
  while (frame[0] === feedTypes.batch && at < frame.length) at = endOfMessage(frame, at);
  if (at !== frame.length || frame[0] > feedTypes.end)
    throw new StrongroomError("PEER_REFUSED", "it sent invalid Pub/Sub messages");
}

/** Sends the message at `at` to this node's subscribers. @returns the position of the next one. */
export function deliverMessage(pubsub: PubSub, batch: Buffer, at: number): number {
  const nameEnd = at + messageHeadBytes + batch.readUInt32BE(at + 1);
  const end = endOfMessage(batch, at);
  const channel = batch.toString("latin1", at + messageHeadBytes, nameEnd);
  pubsub.deliver(
    batch[at] === 0 ? "channels" : "shardChannels",
    channel,
    batch.subarray(nameEnd, end),
  );
  return end;
}
