/**
 * The two keys of a segment, both derived with its salt: the subkey that seals its records, and the
 * MAC key. Unencrypted segments use a MAC key of zeros, which only detects accidental corruption.
 * @module
 */
import type { MacKey, Primitives } from "../../../../platform/crypto/primitives.ts";
import type { StorageKeys } from "../../store.ts";
import { macBytes, type SegmentHeader } from "./header.ts";

/** @returns The segment's MAC key, 32 bytes. The caller must zero it. */
export function segmentMacKey(
  primitives: Primitives,
  keys: StorageKeys,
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

/** Returns the subkey of a sealed segment. The caller must zero it. @throws CRYPTO_KEY_UNKNOWN */
export function segmentSubkey(keys: StorageKeys, header: SegmentHeader): Buffer {
  return keys.derive(header.keyId, header.salt, header.node16, header.epoch);
}
