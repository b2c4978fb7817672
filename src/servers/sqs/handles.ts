// A receipt handle is base64url of:   version 1 | key 12 | id 16 | receives u32 | CRC-32 u32
/**
 * Receipt handles. A handle is not confidential and needs no key, so it stays valid after a
 * failover or a rotation. Its checksum also covers the queue's name.
 * @module
 */
import { crc32 } from "node:zlib";
import { decodeKey, encodeKey, type Message } from "../../state/commands/queues/message.ts";
import type { Receipt } from "../../state/commands/queues/receipts.ts";
import { SqsError } from "./errors.ts";

const version = 1;
const idAt = 13;
const receivesAt = 29;
const checksumAt = 33;
const handleBytes = 37;
/** Larger than any time or sequence number. */
const keyPartMax = 2 ** 46;

const checksumOf = (bytes: Buffer, queue: string): number =>
  crc32(bytes.subarray(0, checksumAt), crc32(queue));

export function handleOf(queue: string, message: Message): string {
  const bytes = Buffer.allocUnsafe(handleBytes);
  bytes[0] = version;
  bytes.set(encodeKey(message), 1);
  bytes.write(message.id, idAt, "hex");
  bytes.writeUInt32BE(message.receives, receivesAt);
  bytes.writeUInt32BE(checksumOf(bytes, queue), checksumAt);
  return bytes.toString("base64url");
}

/** @throws ReceiptHandleIsInvalid. */
export function receiptOf(queue: string, handle: string): Receipt {
  const bytes = Buffer.from(/^[\w-]{50}$/.test(handle) ? handle : "", "base64url");
  if (bytes[0] === version && bytes.readUInt32BE(checksumAt) === checksumOf(bytes, queue)) {
    const { sentMs, sequence } = decodeKey(bytes, 1);
    const id = bytes.toString("hex", idAt, receivesAt);
    const receives = bytes.readUInt32BE(receivesAt);
    if (Math.max(sentMs, sequence) <= keyPartMax && receives > 0)
      return { sentMs, sequence, id, receives };
  }
  throw new SqsError(
    "ReceiptHandleIsInvalid",
    `The input receipt handle "${handle}" is not a valid receipt handle.`,
  );
}
