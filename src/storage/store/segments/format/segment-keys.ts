/**
 * The keys of a segment, all derived with its salt: the subkey that seals its records, the MAC key,
 * and the key of its outer layer. Unencrypted segments use a MAC key of zeros, which only detects
 * accidental corruption.
 * @module
 */
import { labels } from "../../../../base/labels.ts";
import {
  type MacKey,
  type Primitives,
  type XtsKey,
  xtsKeyBytes,
} from "../../../../platform/crypto/primitives.ts";
import type { StorageKeys } from "../../store.ts";
import { macBytes, type SegmentHeader } from "./header.ts";

export interface KeySource {
  readonly primitives: Primitives;
  readonly keys: Pick<StorageKeys, "macKey">;
}

const outerInfo = Buffer.from(labels.outerLayer, "latin1");

/** @returns The segment's MAC key, 32 bytes. The caller must zero it. */
export function segmentMacKey(
  primitives: Primitives,
  keys: KeySource["keys"],
  header: Pick<SegmentHeader, "keyId" | "salt">,
): Buffer {
  if (header.keyId === 0) return Buffer.alloc(macBytes);
  const base = keys.macKey(header.keyId, "segment");
  const mac = primitives.mac(base);
  try {
    const key = Buffer.alloc(macBytes);
    mac.sign(header.salt, 0, header.salt.length, key, 0, macBytes);
    return key;
  } finally {
    mac.dispose();
    base.fill(0);
  }
}

/** Calls `use` with the segment's MAC key and disposes the key afterwards. */
export function withSegmentMac<T>(
  primitives: Primitives,
  keys: StorageKeys,
  header: Pick<SegmentHeader, "keyId" | "salt">,
  use: (mac: MacKey) => T,
): T {
  const key = segmentMacKey(primitives, keys, header);
  const mac = primitives.mac(key);
  key.fill(0);
  try {
    return use(mac);
  } finally {
    mac.dispose();
  }
}

/** Empty unless the segment is opaque. The caller must zero it. @throws CRYPTO_KEY_UNKNOWN */
export function segmentOuterKey({ primitives, keys }: KeySource, header: SegmentHeader): Buffer {
  if (!header.opaque) return Buffer.alloc(0);
  const base = keys.macKey(header.keyId, "outer");
  try {
    return primitives.hkdf(base, header.salt, outerInfo, xtsKeyBytes);
  } finally {
    base.fill(0);
  }
}

/** Turns the result of `segmentOuterKey` into a cipher, and zeroes it. */
export function openOuterKey(primitives: Primitives, key: Uint8Array): XtsKey | null {
  try {
    return key.length === 0 ? null : primitives.xts(key);
  } finally {
    key.fill(0);
  }
}

/** Null unless the segment is opaque. The caller must dispose of it. @throws CRYPTO_KEY_UNKNOWN */
export const outerCipherOf = (source: KeySource, header: SegmentHeader): XtsKey | null =>
  openOuterKey(source.primitives, segmentOuterKey(source, header));

/** The bytes of `FileKeys`, which can be passed to another thread. */
export interface RawFileKeys {
  readonly macKey: Uint8Array;
  readonly outerKey: Uint8Array;
}

/** The caller must zero both keys. @throws CRYPTO_KEY_UNKNOWN */
export const rawFileKeys = (source: KeySource, header: SegmentHeader): RawFileKeys => ({
  macKey: segmentMacKey(source.primitives, source.keys, header),
  outerKey: segmentOuterKey(source, header),
});

/** The keys for the structure of a segment and its hint file. They do not open its records. */
export class FileKeys {
  readonly mac: MacKey;
  /** Null unless the segment is opaque. */
  readonly outer: XtsKey | null;

  /** Zeroes the given keys. */
  constructor(primitives: Primitives, { macKey, outerKey }: RawFileKeys) {
    this.mac = primitives.mac(macKey);
    macKey.fill(0);
    this.outer = openOuterKey(primitives, outerKey);
  }

  /** @throws CRYPTO_KEY_UNKNOWN */
  static of(source: KeySource, header: SegmentHeader): FileKeys {
    return new FileKeys(source.primitives, rawFileKeys(source, header));
  }

  /** Calls `use`, and disposes of the keys afterwards. */
  once<T>(use: (keys: FileKeys) => T): T {
    try {
      return use(this);
    } finally {
      this.dispose();
    }
  }

  dispose(): void {
    this.mac.dispose();
    this.outer?.dispose();
  }
}

/** Returns the subkey of a sealed segment. The caller must zero it. @throws CRYPTO_KEY_UNKNOWN */
export function segmentSubkey(keys: StorageKeys, header: SegmentHeader): Buffer {
  return keys.derive(header.keyId, header.salt, header.node16, header.epoch);
}
