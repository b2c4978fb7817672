// Permanent format: existing data can only be decrypted with these strings. Integers are
// big-endian.
//
//   subkey  HKDF-SHA-256(DEK, salt 32, "strongroom/1/" | use | key_id u32 | group u16 |
//                        node16 u16 | local_epoch u16, 96): the subkey, then k1 and k2 for nonces
//   MAC key HKDF-SHA-256(DEK, no salt, "strongroom/1/mac/" | kind | key_id u32, 32)
/**
 * Derives subkeys. A DEK never encrypts data itself: each log session and store segment
 * uses a new random salt and its own subkey. A restored backup or a cloned disk therefore counts
 * its nonces from 1 under a different key. RFC 5869. Format: docs/formats/envelope.md.
 * @module
 */
import { assert, assertInteger } from "../base/assert.ts";
import { labels } from "../base/labels.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import { sealingKeysBytes } from "./batch-sealer.ts";
import type { Writer } from "./nonce.ts";

/** The use of a subkey, which derives from the DEK with that purpose. */
export type SubkeyUse = "storage" | "log";

const saltBytes = 32;
export const dekBytes = 32;
const macKeyBytes = 32;

export interface SubkeyPlace extends Writer {
  readonly use: SubkeyUse;
  /** u32, never 0. */
  readonly keyId: number;
  /** 32 random bytes, generated for this subkey alone. */
  readonly salt: Uint8Array;
  readonly group: number;
}

/**
 * Returns the HKDF info string. All fields after `use` have a fixed length, so no two contexts
 * share an info string.
 */
export function subkeyInfo(place: SubkeyPlace): Buffer {
  assertInteger(place.keyId, { min: 1, max: 0xffff_ffff });
  assertInteger(place.group, { min: 0, max: 0xffff });
  assertInteger(place.node16, { min: 0, max: 0xffff });
  assertInteger(place.epoch, { min: 1, max: 0xffff });
  const use = labels.subkey + place.use;
  const info = Buffer.alloc(use.length + 10);
  info.write(use, 0, "latin1");
  info.writeUInt32BE(place.keyId, use.length);
  info.writeUInt16BE(place.group, use.length + 4);
  info.writeUInt16BE(place.node16, use.length + 6);
  info.writeUInt16BE(place.epoch, use.length + 8);
  return info;
}

/** @returns the keys of a `BatchSealer`, beginning with the subkey. The caller must zero them. */
export function deriveSubkey(primitives: Primitives, dek: Uint8Array, place: SubkeyPlace): Buffer {
  assert(dek.length === dekBytes, "a DEK has 32 bytes");
  assert(place.salt.length === saltBytes, "a salt must have 32 bytes");
  return primitives.hkdf(dek, place.salt, subkeyInfo(place), sealingKeysBytes);
}

/** Returns the info string of a MAC key. @param kind - Lower-case words, joined with `-`. */
function macInfo(keyId: number, kind: string): Buffer {
  assertInteger(keyId, { min: 1, max: 0xffff_ffff });
  assert(/^[a-z][a-z-]{0,30}$/.test(kind), "the kind of a MAC key must be a word");
  const text = `${labels.subkey}mac/${kind}`;
  const info = Buffer.alloc(text.length + 4);
  info.write(text, 0, "latin1");
  info.writeUInt32BE(keyId, text.length);
  return info;
}

/** @returns 32 bytes. The caller must zero them. */
export function deriveMacKey(
  primitives: Primitives,
  dek: Uint8Array,
  keyId: number,
  kind: string,
): Buffer {
  assert(dek.length === dekBytes, "a DEK has 32 bytes");
  return primitives.hkdf(dek, new Uint8Array(0), macInfo(keyId, kind), macKeyBytes);
}
