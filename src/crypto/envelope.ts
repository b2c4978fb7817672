// Permanent format: change it only by adding a version. Integers are big-endian.
//
//   offset  size  field
//        0     1  version  0x01
//        1     1  flag     bit 0: compressed with zstd before encryption; others are refused
//        2     4  key_id   u32, never 0
//        6    12  nonce    see nonce.ts and batch-sealer.ts
//       18     n  ciphertext
//     18+n    16  tag
/**
 * The envelope of all encrypted data in the store and the log. The header and nonce are written in
 * place before the ciphertext, and the header is authenticated. Version and length are checked
 * before any other field is used. Format: docs/formats/envelope.md.
 * @module
 */
import { assert, assertInteger } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { nonceBytes, tagBytes } from "../platform/crypto/primitives.ts";
import { NonceCounter, type Writer } from "./nonce.ts";

const envelopeVersion = 1;
/** Flag bit 0: the plaintext was compressed with zstd. */
export const flagCompressed = 1;
/** version | flag | key_id: the part that is additional authenticated data. */
export const envelopeHeaderBytes = 6;
/** Offset of the ciphertext. */
export const envelopeTextAt = envelopeHeaderBytes + nonceBytes;
/** Size of an envelope without its ciphertext. */
export const envelopeOverhead = envelopeTextAt + tagBytes;

/**
 * Maximum number of envelopes sealed with one subkey. NIST SP 800-38D, section 8.3, limits a key
 * with random nonces to 2^32 invocations. Our nonces are counted, and every incarnation and
 * segment has its own subkey, so half of that limit is never reached in practice.
 */
export const envelopesMax = 2 ** 31;

/** The writer and its DEK. */
export interface SealerIdentity extends Writer {
  /** u32, never 0. */
  readonly keyId: number;
}

/** Writes envelope headers, each with a new counter block. */
export class EnvelopeWriter {
  readonly #keyId: number;
  readonly #nonces: NonceCounter;

  /** @param max - Maximum number of envelopes. */
  constructor(identity: SealerIdentity, max = envelopesMax) {
    assertInteger(identity.keyId, { min: 1, max: 0xffff_ffff });
    this.#keyId = identity.keyId;
    this.#nonces = new NonceCounter(identity, max);
  }

  /**
   * Writes version, flag, key_id and a new counter block to `buffer[at, at + 18)`.
   * @throws CRYPTO_NONCES_EXHAUSTED, as do all later calls.
   */
  write(buffer: Uint8Array, at: number, flag: number): void {
    assert((flag & ~flagCompressed) === 0, "reserved flag bits");
    this.#nonces.write(buffer, at + envelopeHeaderBytes);
    buffer[at] = envelopeVersion;
    buffer[at + 1] = flag;
    buffer[at + 2] = this.#keyId >>> 24;
    buffer[at + 3] = this.#keyId >>> 16;
    buffer[at + 4] = this.#keyId >>> 8;
    buffer[at + 5] = this.#keyId;
  }
}

/**
 * Checks that the envelope at `buffer[at, at + length)` has key id `keyId`, without allocating an
 * object.
 * @returns Its flag.
 * @throws CRYPTO_ENVELOPE_SHORT, CRYPTO_ENVELOPE_VERSION; CRYPTO_KEY_UNKNOWN for another key id.
 */
export function checkEnvelope(
  buffer: Uint8Array,
  at: number,
  length: number,
  keyId: number,
): number {
  assert(at >= 0 && at + length <= buffer.length, "the envelope must be within its buffer");
  if (length < envelopeOverhead) throw new StrongroomError("CRYPTO_ENVELOPE_SHORT");
  const flag = buffer[at + 1]!;
  if (buffer[at] !== envelopeVersion || (flag & ~flagCompressed) !== 0)
    throw new StrongroomError("CRYPTO_ENVELOPE_VERSION");
  if (keyId === 0 || readKeyId(buffer, at) !== keyId)
    throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "the envelope has a different key id");
  return flag;
}

function readKeyId(buffer: Uint8Array, at: number): number {
  const low = (buffer[at + 3]! << 16) | (buffer[at + 4]! << 8) | buffer[at + 5]!;
  return buffer[at + 2]! * 0x100_0000 + low;
}
