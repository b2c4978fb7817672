/**
 * `NonceKey` on `node:crypto`. This file defines the derivation, which the addon only accelerates.
 * Hazard: resumed copies of a process repeat GMAC's nonce, so two digests would reveal its hash
 * key. A digest therefore never leaves this module.
 * @module
 */
import { createCipheriv, createHmac, createSecretKey, type KeyObject } from "node:crypto";
import { checkBytes, checkLayout, checkTable } from "./bounds.ts";
import { derivedNonceBytes, keyBytes, type NonceKey, nonceBytes } from "./types.ts";

interface Message {
  /** The AAD, followed by the counter block. */
  readonly head: Uint8Array;
  readonly text: Uint8Array;
}

export class NodeNonceKey implements NonceKey {
  #keys: { readonly gmac: KeyObject; readonly hmac: KeyObject } | null;
  readonly #aadPrefix: Buffer;

  constructor(keys: Uint8Array, aadPrefix: Uint8Array) {
    const gmac = createSecretKey(keys.subarray(0, keyBytes));
    this.#keys = { gmac, hmac: createSecretKey(keys.subarray(keyBytes)) };
    this.#aadPrefix = Buffer.from(aadPrefix);
  }

  derive(buffer: Uint8Array, at: number, aadLength: number, text: Uint8Array): void {
    checkBytes(text);
    checkLayout(buffer, at, aadLength, text.length);
    this.#derive([{ head: buffer.subarray(at, at + aadLength + nonceBytes), text }]);
  }

  deriveMany(buffer: Uint8Array, table: Uint32Array, count: number): void {
    checkTable(table, count, 3);
    const batch: Message[] = [];
    for (let row = 0; row < count * 3; row += 3) {
      checkLayout(buffer, table[row], table[row + 1], table[row + 2]);
      const textAt = table[row] + table[row + 1] + nonceBytes;
      const text = buffer.subarray(textAt, textAt + table[row + 2]);
      batch.push({ head: buffer.subarray(table[row], textAt), text });
    }
    this.#derive(batch);
  }

  #derive(batch: readonly Message[]): void {
    if (this.#keys === null) throw new Error("the key was disposed of");
    if (batch.length === 0) return;
    const first = batch[0].head.subarray(-nonceBytes);
    const gmac = createCipheriv("aes-256-gcm", this.#keys.gmac, first).setAAD(this.#aadPrefix);
    const lengths = Buffer.allocUnsafe(8);
    for (const { head, text } of batch) {
      lengths.writeUInt32BE(head.length - nonceBytes, 0);
      lengths.writeUInt32BE(text.length, 4);
      gmac.setAAD(lengths).setAAD(head).setAAD(text);
    }
    gmac.final();
    const digest = gmac.getAuthTag();
    const mac = createHmac("sha256", this.#keys.hmac).update(first).update(digest).digest();
    digest.fill(0);
    const derived = mac.subarray(0, derivedNonceBytes);
    for (const { head } of batch) head.set(derived, head.length - nonceBytes);
  }

  dispose(): void {
    this.#keys = null;
  }
}
