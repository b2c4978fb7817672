// Permanent format: change it only by adding a version.
//
//   part   "STRMPART" | version u8 | chunk*
//   chunk  nonce 12 (8 | number u32, from 1) | ciphertext, 256 KiB except in the last | tag 16
/**
 * A part is a piece of a segment or of log entries. Each has its own random key, so no nonce is
 * used twice, and no other object can be substituted for it. The record that references the part
 * contains its key and length. Chunks let a node encrypt a part in small steps. Format:
 * docs/formats/backup.md.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { putSafe64 } from "../../base/bytes.ts";
import { BatchSealer } from "../../crypto/batch-sealer.ts";
import {
  derivedNonceBytes,
  nonceBytes,
  type Primitives,
  tagBytes,
} from "../../platform/crypto/primitives.ts";
import type { ObjectId } from "./names.ts";
import { objectError } from "./place.ts";

export const partBytesMax = 8 << 20;
export const chunkBytesMax = 256 << 10;
const head = Buffer.from("STRMPART\x01", "latin1");
const chunkOverhead = nonceBytes + tagBytes;

export interface Part extends ObjectId {
  /** Length of the plaintext: 1 to `partBytesMax`. */
  readonly bytes: number;
  /** 32 random bytes. */
  readonly key: Uint8Array;
}

/** The size of the object that stores a part with this much plaintext. */
export function sealedPartBytes(bytes: number): number {
  return head.length + bytes + Math.ceil(bytes / chunkBytesMax) * chunkOverhead;
}

function sealerOf(primitives: Primitives, key: Uint8Array, nonceKeys: Uint8Array | null) {
  if (nonceKeys === null) return primitives.aead(key, head);
  const keys = Buffer.concat([key, nonceKeys]);
  const sealer = new BatchSealer(primitives, keys, head);
  keys.fill(0);
  nonceKeys.fill(0);
  return sealer;
}

/**
 * Encrypts a part into `object`, one chunk per step.
 * @param object - Must be `sealedPartBytes` long.
 * @param fill - Writes the plaintext starting at offset `from`, until `target` is full.
 * @param nonceKeys - A secret for `Primitives.nonces`, which is zeroed. Null at feature level 1,
 *   where the first eight bytes of each nonce must be zero.
 */
export function* sealPart(
  primitives: Primitives,
  { bytes, key }: Pick<Part, "bytes" | "key">,
  object: Buffer,
  fill: (target: Buffer, from: number) => void,
  nonceKeys: Uint8Array | null,
): Generator<void> {
  assert(bytes >= 1 && bytes <= partBytesMax && object.length === sealedPartBytes(bytes));
  const aead = sealerOf(primitives, key, nonceKeys);
  try {
    let at = head.copy(object);
    for (let from = 0, number = 1; from < bytes; from += chunkBytesMax, number++) {
      const length = Math.min(chunkBytesMax, bytes - from);
      object.fill(0, at, at + 4);
      putSafe64(object, number, at + 4);
      fill(object.subarray(at + nonceBytes, at + nonceBytes + length), from);
      aead.seal(object, at, 0, length);
      at += length + chunkOverhead;
      yield;
    }
  } finally {
    aead.dispose();
  }
}

/**
 * Decrypts a part in place.
 * @param name - The object's name, for the error.
 * @returns the plaintext, a view of `object`.
 * @throws BACKUP_OBJECT_DAMAGED.
 */
export function openPart(
  primitives: Primitives,
  { bytes, key }: Pick<Part, "bytes" | "key">,
  object: Buffer,
  name: string,
): Buffer {
  const corrupted = () => objectError("BACKUP_OBJECT_DAMAGED", name);
  if (object.length !== sealedPartBytes(bytes) || !head.equals(object.subarray(0, head.length)))
    throw corrupted();
  const aead = primitives.aead(key, head);
  try {
    let at = head.length;
    for (let to = 0, number = 1; to < bytes; to += chunkBytesMax, number++) {
      const length = Math.min(chunkBytesMax, bytes - to);
      const isNext = object.readUInt32BE(at + derivedNonceBytes) === number;
      if (!isNext || !aead.open(object, at, 0, length)) throw corrupted();
      object.copyWithin(to, at + nonceBytes, at + nonceBytes + length);
      at += length + chunkOverhead;
    }
  } finally {
    aead.dispose();
  }
  return object.subarray(0, bytes);
}
