/**
 * Storage keys for tests. They are derived from the key id alone, and a test can change the active
 * key.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import type { StorageKeys } from "../store.ts";

export class TestKeys implements StorageKeys {
  keyId: number;
  epoch = 1;
  opaque = true;
  /**
   * Null: the active key signs manifests. Otherwise this key signs them, and data is unencrypted.
   */
  signs: number | null = null;
  /** Retired keys. Requests for them throw, as in the keystore. */
  readonly retired = new Set<number>();
  /** Key id and salt of every derived subkey. */
  readonly derived: string[] = [];

  constructor(keyId = 1) {
    this.keyId = keyId;
  }

  active() {
    return { keyId: this.keyId, node16: 7, epoch: this.epoch };
  }

  wrapped(keyId: number) {
    return [{ kekId: "test", bytes: Buffer.of(keyId) }];
  }

  signing() {
    return { keyId: this.signs ?? this.keyId, sealed: this.keyId !== 0 };
  }

  private dek(keyId: number): Buffer {
    if (this.retired.has(keyId)) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `key ${keyId}`);
    return Buffer.alloc(32, keyId);
  }

  derive(keyId: number, salt: Uint8Array, node16: number, epoch: number): Buffer {
    this.derived.push(`${keyId}:${salt.toHex()}`);
    const info = Buffer.from(`storage|${keyId}|${node16}|${epoch}`);
    return loadPrimitives("node").hkdf(this.dek(keyId), salt, info, 96);
  }

  macKey(keyId: number, kind: string): Buffer {
    const info = Buffer.from(`mac|${kind}|${keyId}`);
    return loadPrimitives("node").hkdf(this.dek(keyId), Buffer.alloc(32), info, 32);
  }
}
