/**
 * Encrypts batches of messages with AES-256-GCM, under nonces that depend on the whole batch.
 * Hazard: a virtual machine that is resumed twice from one memory snapshot repeats its keys, its
 * counters and often its random bytes. Only the content then distinguishes the two copies.
 *
 * The caller writes a counter block in the place of each nonce. Its last four bytes are kept, and
 * must be unique under the key. The construction is our own combination of standard parts. See
 * `NonceKey`, docs/formats/envelope.md and docs/design/encryption.md#nonces.
 * @module
 */
import { assert } from "../base/assert.ts";
import {
  type AeadKey,
  keyBytes,
  type NonceKey,
  nonceKeyBytes,
  type Primitives,
} from "../platform/crypto/primitives.ts";

/** The encryption key, followed by the keys of `Primitives.nonces`. Readers need only the first. */
export const sealingKeysBytes = keyBytes + nonceKeyBytes;

/** The layouts and arguments are those of `AeadKey`. A batch must not change during a call. */
export class BatchSealer {
  readonly #aead: AeadKey;
  readonly #nonces: NonceKey;

  /** @param keys - `sealingKeysBytes` bytes, which are copied. The caller must zero its own. */
  constructor(primitives: Primitives, keys: Uint8Array, aadPrefix: Uint8Array) {
    assert(keys.length === sealingKeysBytes, "a sealer needs three keys");
    this.#aead = primitives.aead(keys.subarray(0, keyBytes), aadPrefix);
    this.#nonces = primitives.nonces(keys.subarray(keyBytes), aadPrefix);
  }

  seal(buffer: Uint8Array, at: number, aadLength: number, textLength: number): void {
    this.sealMany(buffer, Uint32Array.of(at, aadLength, textLength), 1);
  }

  /** Encrypts a batch of one message, whose plaintext is outside of its layout. */
  sealText(buffer: Uint8Array, at: number, aadLength: number, text: Uint8Array): void {
    this.#nonces.derive(buffer, at, aadLength, text);
    this.#aead.sealFrom(buffer, at, aadLength, text.length, text, 0);
  }

  sealMany(buffer: Uint8Array, table: Uint32Array, count: number): void {
    this.#nonces.deriveMany(buffer, table, count);
    this.#aead.sealMany(buffer, table, count);
  }

  dispose(): void {
    this.#aead.dispose();
    this.#nonces.dispose();
  }
}
