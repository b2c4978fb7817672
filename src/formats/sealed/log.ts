/**
 * Encrypts log payloads directly into their entries, and decrypts them in place, with the subkey of
 * one incarnation of a node. The entry's header, with session and sequence number, is authenticated
 * (docs/formats/envelope.md, log AAD). An entry that was moved to another cluster, group or
 * position in its session is therefore rejected.
 *
 * An entry is `header 53 | envelope header 6 | nonce 12 | ciphertext | tag 16`.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { BatchSealer } from "../../crypto/batch-sealer.ts";
import {
  checkEnvelope,
  EnvelopeWriter,
  envelopeHeaderBytes,
  envelopeOverhead,
  type SealerIdentity,
} from "../../crypto/envelope.ts";
import { type AeadKey, keyBytes, type Primitives } from "../../platform/crypto/primitives.ts";
import { entryHeaderBytes } from "../codec/log-entry.ts";

const aadBytes = entryHeaderBytes + envelopeHeaderBytes;
/** Offset of the payload in an encrypted entry. */
export const entryTextAt = aadBytes + 12;
/** Size of an encrypted entry without its payload. */
export const sealedEntryOverhead = entryHeaderBytes + envelopeOverhead;

export class LogSealer {
  private readonly batches: BatchSealer;
  private readonly envelopes: EnvelopeWriter;

  /**
   * @param subkey - From `deriveSubkey`; copied.
   * @param prefix - `logPrefix` of the place.
   */
  constructor(
    primitives: Primitives,
    subkey: Uint8Array,
    prefix: Uint8Array,
    identity: SealerIdentity,
  ) {
    this.batches = new BatchSealer(primitives, subkey, prefix);
    this.envelopes = new EnvelopeWriter(identity);
  }

  /**
   * Encrypts `text` into the entry at `at`. The entry's header must be complete, and there must be
   * space for the text at `at + entryTextAt` and for the tag after it.
   * @param text - Not modified. Must not overlap that space.
   * @throws CRYPTO_NONCES_EXHAUSTED
   */
  seal(buffer: Buffer, at: number, text: Uint8Array): void {
    this.envelopes.write(buffer, at + entryHeaderBytes, 0);
    this.batches.sealText(buffer, at, aadBytes, text);
  }

  dispose(): void {
    this.batches.dispose();
  }
}

export class LogOpener {
  private readonly aead: AeadKey;
  private readonly keyId: number;

  /** @param subkey - From `deriveSubkey`; copied. */
  constructor(primitives: Primitives, subkey: Uint8Array, prefix: Uint8Array, keyId: number) {
    this.aead = primitives.aead(subkey.subarray(0, keyBytes), prefix);
    this.keyId = keyId;
  }

  /**
   * Decrypts the entry at [at, at + length) in place.
   * @returns The length of the plaintext, which is then at `at + entryTextAt`.
   * @throws CRYPTO_TAG_MISMATCH, and the errors of `checkEnvelope`.
   */
  open(buffer: Buffer, at: number, length: number): number {
    const envelopeAt = at + entryHeaderBytes;
    const flag = checkEnvelope(buffer, envelopeAt, length - entryHeaderBytes, this.keyId);
    if (flag !== 0) throw new StrongroomError("CRYPTO_ENVELOPE_VERSION", "compressed log entry");
    const textLength = length - sealedEntryOverhead;
    if (!this.aead.open(buffer, at, aadBytes, textLength))
      throw new StrongroomError("CRYPTO_TAG_MISMATCH");
    return textLength;
  }

  dispose(): void {
    this.aead.dispose();
  }
}
