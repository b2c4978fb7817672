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
//   message: flags u8 | name length u32 | length u32 | name | message
//   flags:   bit 0 a shard channel; bit 1 omitted, so the channel's subscribers must reconnect
/**
 * Encodes and delivers batches of Pub/Sub messages.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { MessageKind } from "../../redis/cluster-api.ts";
import type { ServerContext } from "../../redis/context.ts";
import { closeReceivers } from "../../redis/server/message-gap.ts";

export const feedTypes = { start: 0, marker: 1, batch: 2, end: 3 } as const;
export const headBytes = 7;
const messageHeadBytes = 9;
const flags = { shard: 1, omitted: 2 } as const;
const quietChannelBytesMax = 64 * 1024;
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

  /** @param message - Null if it is omitted. */
  add(kind: MessageKind, channel: string, message: Buffer | null): void {
    const length = message?.length ?? 0;
    const size = messageHeadBytes + channel.length + length;
    if (this.end + headBytes + size > this.buffer.length) {
      this.closeBatch();
      this.buffer = Buffer.allocUnsafeSlow(Math.max(bufferBytes, headBytes + size));
      this.start = this.end = 0;
    }
    const { buffer } = this;
    const at = this.end === this.start ? this.end + headBytes : this.end;
    buffer[at] = (kind === "channels" ? 0 : flags.shard) | (message === null ? flags.omitted : 0);
    buffer.writeUInt32BE(channel.length, at + 1);
    buffer.writeUInt32BE(length, at + 5);
    buffer.write(channel, at + messageHeadBytes, "latin1");
    if (message !== null) buffer.set(message, at + messageHeadBytes + channel.length);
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

const kindAt = (batch: Buffer, at: number): MessageKind =>
  (batch[at] & flags.shard) === 0 ? "channels" : "shardChannels";

const channelAt = (batch: Buffer, at: number): string =>
  batch.toString(
    "latin1",
    at + messageHeadBytes,
    at + messageHeadBytes + batch.readUInt32BE(at + 1),
  );

/**
 * Copies a batch, but omits the messages of busy channels.
 * @param channelBytes - How much each channel has published so far. This function adds to it.
 */
export function thinOut(batch: Buffer, channelBytes: Map<string, number>): Buffer[] {
  const writer = new BatchWriter();
  const omitted = new Set<string>();
  for (let at = headBytes; at < batch.length; at = endOfMessage(batch, at)) {
    const channel = channelAt(batch, at);
    const kind = kindAt(batch, at);
    const name = `${kind} ${channel}`;
    const end = endOfMessage(batch, at);
    const bytes = (channelBytes.get(name) ?? 0) + end - at;
    channelBytes.set(name, bytes);
    if (bytes <= quietChannelBytesMax)
      writer.add(kind, channel, batch.subarray(at + messageHeadBytes + channel.length, end));
    else if (!omitted.has(name)) {
      omitted.add(name);
      writer.add(kind, channel, null);
    }
  }
  // The copies are smaller than the writer's buffer.
  return writer.take().map((one) => setHead(Buffer.from(one), feedTypes.batch, numberIn(batch)));
}

/** Sends the message at `at` to this node's subscribers. @returns the position of the next one. */
export function deliverMessage(server: ServerContext, batch: Buffer, at: number): number {
  const channel = channelAt(batch, at);
  const end = endOfMessage(batch, at);
  const message = batch.subarray(at + messageHeadBytes + channel.length, end);
  if ((batch[at] & flags.omitted) !== 0) closeReceivers(server, kindAt(batch, at), channel);
  else server.pubsub.deliver(kindAt(batch, at), channel, message);
  return end;
}
