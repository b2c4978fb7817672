// Permanent format: the location of every record depends on it. Integers are big-endian.
//
//   root   HMAC-SHA-256(index DEK, 'R' | group u16 | keyspace id u32 | user key)[0..16)
//   page   the same as a root: the keyspace id has its highest bit set, and the name is
//          collection 12 | page number u48
//   seed   HMAC-SHA-256(index DEK, 'H')[0..4), which orders the members of collections
/**
 * Physical keys: records are found by a keyed hash of their key name, so that no name is on disk.
 * The hazard is a hash collision, so readers must compare the name stored in the
 * record. HMAC: RFC 2104, truncated to 16 bytes. Format: docs/formats/physical-keys.md.
 * @module
 */

import { assert, assertInteger } from "../base/assert.ts";
import type { MacKey, Primitives } from "../platform/crypto/primitives.ts";
import type { EncodeRecords } from "../platform/native/native.ts";

const physicalKeyBytes = 16;

const rootHeaderBytes = 7;
/** Maximum number of prefetched names. */
export const prefetchKeysMax = 16;
/** Longer names are not prefetched. */
const prefetchNameBytesMax = 64;
const prefetchBytes = rootHeaderBytes + prefetchNameBytesMax;
/** Longer names are hashed in a temporary buffer. */
const scratchBytes = 4096;
/** Up to this length, a loop is faster than a call to `copy`. */
const loopBytesMax = 32;

export class PhysicalKeys {
  /** Number of the group. */
  readonly group: number;
  readonly #mac: MacKey;
  readonly #root: Buffer;
  /** The prefetched names: hash input, table row and physical key of each. */
  readonly #names: Buffer;
  readonly #rows = new Uint32Array(prefetchKeysMax * 2);
  readonly #roots = Buffer.alloc(prefetchKeysMax * physicalKeyBytes);
  #listed = 0;
  /** Number of names whose keys have been computed. */
  #prefetched = 0;
  /** Index of the last prefetched name that was requested. */
  #met = 0;

  /** @param indexDek - 32 bytes; copied. The caller may zero its own copy immediately. */
  constructor(primitives: Primitives, indexDek: Uint8Array, group: number) {
    assert(indexDek.length === 32, "an index DEK must have 32 bytes");
    assertInteger(group, { min: 0, max: 0xffff });
    this.group = group;
    this.#root = this.#header("R", scratchBytes);
    this.#names = Buffer.concat(
      Array.from({ length: prefetchKeysMax }, () => this.#header("R", prefetchBytes)),
    );
    this.#mac = primitives.mac(indexDek);
  }

  #header(use: string, bytes: number): Buffer {
    const scratch = Buffer.alloc(bytes);
    scratch.write(use, 0, "latin1");
    scratch.writeUInt16BE(this.group, 1);
    return scratch;
  }

  /** Writes the 16-byte physical key of the name `buffer[start, end)` to `out[outAt]`. */
  root(
    keyspace: number,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Uint8Array,
    outAt: number,
  ): void {
    assert(keyspace >= 1 && keyspace <= 0xffff_ffff, "a keyspace id must be a nonzero u32");
    assert(
      start >= 0 && start <= end && end <= buffer.length,
      "the name must be within its buffer",
    );
    if (this.#prefetched > 0 && this.#take(keyspace, buffer, start, end, out, outAt)) return;
    const length = rootHeaderBytes + end - start;
    const data = length <= scratchBytes ? this.#root : this.#header("R", length);
    writeName(data, 0, keyspace, buffer, start, end);
    this.#mac.sign(data, 0, length, out, outAt, physicalKeyBytes);
  }

  /**
   * Encodes resident entries as records and computes their physical keys; null without the addon.
   */
  get encodeMany(): EncodeRecords | null {
    return this.#mac.encodeMany;
  }

  /**
   * Starts prefetching the names that will be passed to `root`, so that their keys can be computed
   * in one call. Discards the previous prefetch.
   */
  beginPrefetch(): void {
    this.#listed = this.#prefetched = this.#met = 0;
  }

  /**
   * Adds a name to the prefetch.
   * @returns False if there are too many names or this one is too long.
   */
  prefetch(keyspace: number, buffer: Uint8Array, start: number, end: number): boolean {
    const n = this.#listed;
    if (n === prefetchKeysMax || end - start > prefetchNameBytesMax) return false;
    writeName(this.#names, n * prefetchBytes, keyspace, buffer, start, end);
    this.#rows[n * 2] = n * prefetchBytes;
    this.#rows[n * 2 + 1] = rootHeaderBytes + end - start;
    this.#listed = n + 1;
    return true;
  }

  /**
   * Computes the keys of all names in the prefetch.
   * @returns 16 bytes per name, in the order of the calls, valid until the next call.
   */
  prefetched(): Uint8Array {
    const count = this.#listed;
    this.#mac.signMany(this.#names, this.#rows, count, this.#roots, 0, physicalKeyBytes);
    this.#prefetched = count;
    return this.#roots;
  }

  /** Looks up a prefetched key. Names are usually requested in the order of the prefetch. */
  #take(
    keyspace: number,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Uint8Array,
    outAt: number,
  ): boolean {
    const count = this.#prefetched;
    for (let step = 0, n = this.#met; step < count; step++, n = n + 1 === count ? 0 : n + 1) {
      if (this.#rows[n * 2 + 1] !== rootHeaderBytes + end - start) continue;
      if (!isName(this.#names, n * prefetchBytes, keyspace, buffer, start, end)) continue;
      const from = n * physicalKeyBytes;
      for (let i = 0; i < physicalKeyBytes; i++) out[outAt + i] = this.#roots[from + i]!;
      this.#met = n;
      return true;
    }
    return false;
  }

  /**
   * 32 secret bits that order the members of collections. They are the same on all nodes and never
   * change.
   */
  orderSeed(): number {
    const seed = Buffer.alloc(physicalKeyBytes);
    this.#mac.sign(Buffer.from("H", "latin1"), 0, 1, seed, 0, physicalKeyBytes);
    return seed.readInt32BE();
  }

  /** Zeroes the key and the prefetched names. */
  dispose(): void {
    this.beginPrefetch();
    this.#names.fill(0);
    this.#roots.fill(0);
    this.#mac.dispose();
  }
}

/** Writes the hash input of a root after 'R' and the group. @param at - Start of the hash input. */
function writeName(
  data: Uint8Array,
  at: number,
  keyspace: number,
  buffer: Uint8Array,
  start: number,
  end: number,
): void {
  data[at + 3] = keyspace >>> 24;
  data[at + 4] = keyspace >>> 16;
  data[at + 5] = keyspace >>> 8;
  data[at + 6] = keyspace;
  const to = at + rootHeaderBytes;
  if (end - start <= loopBytesMax)
    for (let n = 0; n < end - start; n++) data[to + n] = buffer[start + n]!;
  else data.set(buffer.subarray(start, end), to);
}

/** Returns true if the hash input at `at`, which has the right length, is for this name. */
function isName(
  data: Uint8Array,
  at: number,
  keyspace: number,
  buffer: Uint8Array,
  start: number,
  end: number,
): boolean {
  const to = at + rootHeaderBytes;
  // Compare backwards: similar names usually differ at the end.
  for (let n = end - start - 1; n >= 0; n--) if (data[to + n] !== buffer[start + n]) return false;
  return (
    data[at + 3] === keyspace >>> 24 &&
    data[at + 4] === ((keyspace >>> 16) & 0xff) &&
    data[at + 5] === ((keyspace >>> 8) & 0xff) &&
    data[at + 6] === (keyspace & 0xff)
  );
}
