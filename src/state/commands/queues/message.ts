// Permanent format (docs/formats/queues.md). Integers are big-endian.
//
//   key    sent u48 | sequence u48
//   state  due u48 | receives u32 | earlier u32 | first u48 | last u48 | bytes u32 | id 16 |
//          length u8, group | source
/**
 * The state of a message in a queue: everything except its content.
 * @module
 */
import { assert } from "../../../base/assert.ts";

/** Identifies a message in its queue, and orders messages by their age. */
export interface MessageKey {
  /** Like all times here, in ms since 1970. */
  readonly sentMs: number;
  readonly sequence: number;
}

export interface Message extends MessageKey {
  /** The time from which the message can be received. */
  readonly dueMs: number;
  /** Counted across all queues. */
  readonly receives: number;
  /** The part of `receives` from before the message became a dead letter of this queue. */
  readonly earlier: number;
  /** Times of the first and last receive, or 0 if there was none. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Size of the content. */
  readonly bytes: number;
  /** 32 hex digits. */
  readonly id: string;
  /** Empty if there is none. */
  readonly group: string;
  /** For a dead letter, the queue that it came from; else empty. */
  readonly source: string;
}

const keyBytes = 12;
export const idBytes = 16;
const idAt = 30;
const groupAt = idAt + idBytes + 1;

export function u48(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(6);
  bytes.writeUIntBE(value, 0, 6);
  return bytes;
}

export function encodeKey({ sentMs, sequence }: MessageKey): Buffer {
  const bytes = Buffer.allocUnsafe(keyBytes);
  bytes.writeUIntBE(sentMs, 0, 6);
  bytes.writeUIntBE(sequence, 6, 6);
  return bytes;
}

export function decodeKey(bytes: Buffer, at = 0): MessageKey {
  return { sentMs: bytes.readUIntBE(at, 6), sequence: bytes.readUIntBE(at + 6, 6) };
}

/** `due u48 | key`. */
export function dueKey({ dueMs, sentMs, sequence }: Message): Buffer {
  const bytes = Buffer.allocUnsafe(6 + keyBytes);
  bytes.writeUIntBE(dueMs, 0, 6);
  bytes.writeUIntBE(sentMs, 6, 6);
  bytes.writeUIntBE(sequence, 12, 6);
  return bytes;
}

export function encodeState(message: Message): Buffer {
  const { group, source } = message;
  assert(group.length <= 0xff, "the length of a message group does not fit into its byte");
  const bytes = Buffer.allocUnsafe(groupAt + group.length + source.length);
  bytes.writeUIntBE(message.dueMs, 0, 6);
  bytes.writeUInt32BE(message.receives, 6);
  bytes.writeUInt32BE(message.earlier, 10);
  bytes.writeUIntBE(message.firstMs, 14, 6);
  bytes.writeUIntBE(message.lastMs, 20, 6);
  bytes.writeUInt32BE(message.bytes, 26);
  bytes.write(message.id, idAt, "hex");
  bytes[groupAt - 1] = group.length;
  if (bytes.length > groupAt) bytes.write(group + source, groupAt, "latin1");
  return bytes;
}

export function decodeState({ sentMs, sequence }: MessageKey, bytes: Buffer): Message {
  const sourceAt = groupAt + bytes[groupAt - 1];
  return {
    sentMs,
    sequence,
    dueMs: bytes.readUIntBE(0, 6),
    receives: bytes.readUInt32BE(6),
    earlier: bytes.readUInt32BE(10),
    firstMs: bytes.readUIntBE(14, 6),
    lastMs: bytes.readUIntBE(20, 6),
    bytes: bytes.readUInt32BE(26),
    id: bytes.toString("hex", idAt, idAt + idBytes),
    group: bytes.toString("latin1", groupAt, sourceAt),
    source: bytes.toString("latin1", sourceAt),
  };
}

/** `key | state`, for replies. */
export const encodeMessage = (message: Message): Buffer =>
  Buffer.concat([encodeKey(message), encodeState(message)]);

export const decodeMessage = (bytes: Buffer): Message =>
  decodeState(decodeKey(bytes), bytes.subarray(keyBytes));

/** The state of a message that has not been received yet. */
export function newMessage(
  sentMs: number,
  dueMs: number,
  { id, group, bytes }: Pick<Message, "id" | "group" | "bytes">,
): Message {
  return {
    sentMs,
    sequence: 0,
    dueMs,
    receives: 0,
    earlier: 0,
    firstMs: 0,
    lastMs: 0,
    bytes,
    id,
    group,
    source: "",
  };
}
