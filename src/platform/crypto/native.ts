/**
 * The primitives on the native addon. A context is created once per key and reused. Hazard: a key
 * that stays in memory after its last use. The addon therefore zeroes a key when `dispose` is
 * called, when its object is garbage-collected, and when its thread ends.
 * @module
 */

import type { EncodeRecords, NativeAddon } from "../native/native.ts";
import { checkTable } from "./bounds.ts";
import { checkAeadKey, nodePrimitives } from "./node.ts";
import {
  type AeadKey,
  keyBytes,
  type MacKey,
  openRow,
  type Primitives,
  type XtsKey,
} from "./types.ts";

/** An invalid key handle, which the addon rejects. */
const disposed = -1;

/** A key that is stored inside the addon. */
class NativeKey {
  protected readonly addon: NativeAddon;
  protected key: number;
  readonly #collected: FinalizationRegistry<number>;

  constructor(addon: NativeAddon, collected: FinalizationRegistry<number>, key: number) {
    this.addon = addon;
    this.#collected = collected;
    this.key = key;
    collected.register(this, key, this);
  }

  /** The number of this key in the addon. */
  get name(): number {
    if (this.key === disposed) throw new Error("the key was disposed of");
    return this.key;
  }

  dispose(): void {
    if (this.key === disposed) return;
    this.#collected.unregister(this);
    this.addon.dispose(this.key);
    this.key = disposed;
  }
}

class NativeAeadKey extends NativeKey implements AeadKey {
  seal(buffer: Uint8Array, at: number, aadLength: number, textLength: number): void {
    this.addon.seal(this.key, buffer, at, aadLength, textLength);
  }

  sealFrom(
    buffer: Uint8Array,
    at: number,
    aadLength: number,
    textLength: number,
    source: Uint8Array,
    sourceAt: number,
  ): void {
    this.addon.sealFrom(this.key, buffer, at, aadLength, textLength, source, sourceAt);
  }

  sealMany(buffer: Uint8Array, table: Uint32Array, count: number): void {
    this.addon.sealMany(this.key, buffer, table, count);
  }

  open(buffer: Uint8Array, at: number, aadLength: number, textLength: number): boolean {
    return this.addon.open(this.key, buffer, at, aadLength, textLength);
  }
}

class NativeXtsKey extends NativeKey implements XtsKey {
  encrypt(source: Uint8Array, target: Uint8Array, position: number): void {
    this.addon.xtsEncrypt(this.key, source, target, position);
  }

  decrypt(buffer: Uint8Array, at: number, length: number, position: number): void {
    this.addon.xtsDecrypt(this.key, buffer, at, length, position);
  }
}

class NativeMacKey extends NativeKey implements MacKey {
  readonly encodeMany: EncodeRecords = (lines, pieces, ids, run, order) =>
    this.addon.encodeRecords(this.key, lines, pieces, ids, run, order);

  sign(
    data: Uint8Array,
    at: number,
    length: number,
    out: Uint8Array,
    outAt: number,
    outLength: number,
  ): void {
    this.addon.sign(this.key, data, at, length, out, outAt, outLength);
  }

  signMany(
    data: Uint8Array,
    table: Uint32Array,
    count: number,
    out: Uint8Array,
    outAt: number,
    outLength: number,
  ): void {
    this.addon.signMany(this.key, data, table, count, out, outAt, outLength);
  }
}

/** HKDF and SHA-256 are not performance-critical, so they use node:crypto. */
export function nativePrimitives(addon: NativeAddon): Primitives {
  const collected = new FinalizationRegistry<number>((key) => addon.dispose(key));
  return {
    kind: "native",
    fipsMode: nodePrimitives.fipsMode,
    aead(key, aadPrefix) {
      checkAeadKey(key, aadPrefix);
      return new NativeAeadKey(addon, collected, addon.aead(key, aadPrefix));
    },
    nonces(keys, aadPrefix) {
      checkAeadKey(keys.subarray(keyBytes), aadPrefix);
      const gmac = new NativeKey(
        addon,
        collected,
        addon.aead(keys.subarray(0, keyBytes), aadPrefix),
      );
      const hmac = new NativeKey(addon, collected, addon.mac(keys.subarray(keyBytes)));
      return {
        derive: (buffer, at, aadLength, text) =>
          addon.deriveNonce(gmac.name, hmac.name, buffer, at, aadLength, text),
        deriveMany: (buffer, table, count) =>
          addon.deriveNonces(gmac.name, hmac.name, buffer, table, count),
        dispose() {
          gmac.dispose();
          hmac.dispose();
        },
      };
    },
    xts: (key) => new NativeXtsKey(addon, collected, addon.xts(key)),
    mac: (key) => new NativeMacKey(addon, collected, addon.mac(key)),
    openMany(keys, buffer, rows, count) {
      checkTable(rows, count, openRow);
      for (let n = 0; n < count; n++) rows[n * openRow] = (keys[n] as NativeAeadKey).name;
      addon.openMany(buffer, rows, count);
    },
    hkdf: nodePrimitives.hkdf,
    sha256: nodePrimitives.sha256,
  };
}
