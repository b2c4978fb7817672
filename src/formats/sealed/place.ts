/**
 * Additional authenticated data shared by everything encrypted: the use, the cluster and the group.
 * The first byte differs between store and log, so neither can be decrypted as the other.
 * @module
 */
import { assert, assertInteger } from "../../base/assert.ts";

/** Identifies the owner of encrypted data. */
export interface SealedPlace {
  /** 16 bytes. */
  readonly cluster: Uint8Array;
  /** u16. */
  readonly group: number;
}

function prefix(use: string, place: SealedPlace): Buffer {
  assert(place.cluster.length === 16, "a cluster id must have 16 bytes");
  assertInteger(place.group, { min: 0, max: 0xffff });
  const bytes = Buffer.alloc(19);
  bytes.write(use, 0, "latin1");
  bytes.set(place.cluster, 1);
  bytes.writeUInt16BE(place.group, 17);
  return bytes;
}

/**
 * Returns `'S' | cluster 16 | group u16`, the start of the authenticated data of a stored record.
 */
export function storagePrefix(place: SealedPlace): Buffer {
  return prefix("S", place);
}

/** Returns `'L' | cluster 16 | group u16`, the start of the authenticated data of a log entry. */
export function logPrefix(place: SealedPlace): Buffer {
  return prefix("L", place);
}
