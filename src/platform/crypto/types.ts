/**
 * The cryptographic primitives, as a port with two implementations: the native addon, which reuses
 * contexts, and `node:crypto`. Both produce the same bytes and pass the same test suite.
 * AES-256-GCM: NIST SP 800-38D. AES-256-XTS: SP 800-38E. HMAC: RFC 2104. HKDF: RFC 5869.
 * SHA-256: FIPS 180-4.
 * @module
 */

import type { EncodeRecords } from "../native/native.ts";

/** SP 800-38D, 5.2.1.1: the recommended IV length, 96 bits. */
export const nonceBytes = 12;
/** SP 800-38D, 5.2.1.2: the full tag, 128 bits. */
export const tagBytes = 16;
/** Size of an AES-256 key, and of every key derived with HKDF. */
export const keyBytes = 32;
/** Size of the GMAC key and the HMAC key of a `NonceKey` together. */
export const nonceKeyBytes = 2 * keyBytes;
/** The part of a nonce that a `NonceKey` replaces. */
export const derivedNonceBytes = 8;
/** Maximum size of the static prefix of the authenticated data. */
export const aadPrefixBytesMax = 256;
/** Output size of HMAC-SHA-256 and SHA-256. */
export const hashBytes = 32;
/** An AES-256-XTS key consists of the key for the data and the key for the tweak. */
export const xtsKeyBytes = 2 * keyBytes;
/** SP 800-38E, section 4: the data unit, which must not exceed 2^20 AES blocks. */
export const xtsBlockBytes = 4096;
/** The size of an AES block. XTS encrypts each of these pieces of a data unit independently. */
export const xtsPieceBytes = 16;

/** Number of integers in a row of `openMany`. */
export const openRow = 5;

export interface Primitives {
  readonly kind: "native" | "node";
  /** True if OpenSSL takes its algorithms from a FIPS provider, as with `--force-fips`. */
  readonly fipsMode: boolean;
  /**
   * @param key - 32 bytes. Copied, so the caller may zero its buffer immediately.
   * @param aadPrefix - Authenticated before the AAD of every call. Copied. At most 256 bytes.
   */
  aead(key: Uint8Array, aadPrefix: Uint8Array): AeadKey;
  /**
   * @param keys - `k1 32 | k2 32`, which are copied.
   * @param aadPrefix - That of the `AeadKey` that will use the nonces.
   */
  nonces(keys: Uint8Array, aadPrefix: Uint8Array): NonceKey;
  /** @param key - 64 bytes, which are copied. */
  xts(key: Uint8Array): XtsKey;
  /** @param key - A key of any length, which is copied. */
  mac(key: Uint8Array): MacKey;
  /**
   * Decrypts row n of `rows` with `keys[n]`, for all n below `count`. A row has `openRow` integers:
   * `scratch, at, aadLength, textLength, opened`. The implementation may overwrite `scratch`. It
   * sets `opened` to 1, or to 0 and zeroes the text if the tag does not match. Throws like `open`.
   * All rows are checked before the first one is decrypted.
   * @param keys - Created by the same implementation.
   */
  openMany(keys: readonly AeadKey[], buffer: Uint8Array, rows: Uint32Array, count: number): void;
  /** Derives a key with HKDF-SHA-256. @param length - From 1 to 8160 bytes. */
  hkdf(ikm: Uint8Array, salt: Uint8Array, info: Uint8Array, length: number): Buffer;
  sha256(data: Uint8Array): Buffer;
}

/**
 * AES-256-GCM with one key. Starting at `at`, `buffer` contains `AAD (aadLength) | nonce 12 | text
 * (textLength) | tag 16`. The static prefix and this AAD are authenticated. Encryption and
 * decryption work in place. The caller must never reuse a nonce. Every call throws RangeError if
 * the layout exceeds the buffer, TypeError for an argument of the wrong type, and Error after
 * `dispose`.
 */
export interface AeadKey {
  /** Encrypts the text in place and writes the tag. */
  seal(buffer: Uint8Array, at: number, aadLength: number, textLength: number): void;
  /**
   * Like `seal`, but reads the plaintext from `source` at `sourceAt`, which saves a copy. `source`
   * does not change. The two ranges must not overlap.
   */
  sealFrom(
    buffer: Uint8Array,
    at: number,
    aadLength: number,
    textLength: number,
    source: Uint8Array,
    sourceAt: number,
  ): void;
  /**
   * Encrypts `count` layouts. Row i of `table` is `at, aadLength, textLength` at 3i. All rows are
   * checked before the first one is encrypted.
   */
  sealMany(buffer: Uint8Array, table: Uint32Array, count: number): void;
  /** Decrypts in place. If the tag does not match, zeroes the text and returns false. */
  open(buffer: Uint8Array, at: number, aadLength: number, textLength: number): boolean;
  /** Zeroes and frees the key. Idempotent. */
  dispose(): void;
}

/**
 * Derives nonces from a batch of unencrypted `AeadKey` layouts, each of which has a counter block
 * in the place of its nonce. With `first` as the counter block of the first layout:
 *
 *     digest = GMAC(k1, first, prefix | (aadLength u32 | textLength u32 | AAD | counter | text)*)
 *     nonce  = HMAC-SHA-256(k2, first | digest)[0, 8) | counter[8, 12)
 *
 * Only the first eight bytes of each counter block are written. Throws the same errors as AeadKey.
 */
export interface NonceKey {
  /** For a batch of one layout, whose text is not in the buffer yet. */
  derive(buffer: Uint8Array, at: number, aadLength: number, text: Uint8Array): void;
  /** For the batch of `AeadKey.sealMany`. */
  deriveMany(buffer: Uint8Array, table: Uint32Array, count: number): void;
  /** Zeroes and frees the keys. Idempotent. */
  dispose(): void;
}

/**
 * AES-256-XTS over the blocks of a file. `position` is an offset in the file, and the tweak is the
 * number of its block. It authenticates nothing. Throws the same errors as AeadKey.
 */
export interface XtsKey {
  /** Encrypts whole blocks. `target` is either `source` itself, or does not overlap it. */
  encrypt(source: Uint8Array, target: Uint8Array, position: number): void;
  /** Decrypts whole pieces in place. */
  decrypt(buffer: Uint8Array, at: number, length: number, position: number): void;
  dispose(): void;
}

/** HMAC-SHA-256 with one key. Throws the same errors as AeadKey. */
export interface MacKey {
  /** Encodes entries whose physical keys are MACs of this key. Null if the addon is not loaded. */
  readonly encodeMany: EncodeRecords | null;
  /** Writes the first `outLength` (1..32) bytes of the MAC of `data[at, at + length)`. */
  sign(
    data: Uint8Array,
    at: number,
    length: number,
    out: Uint8Array,
    outAt: number,
    outLength: number,
  ): void;
  /**
   * Signs `count` ranges and writes the MACs, `outLength` bytes each, to `out` starting at `outAt`.
   * Row i of `table` is `at, length` at 2i. All rows are checked before the first one is signed.
   */
  signMany(
    data: Uint8Array,
    table: Uint32Array,
    count: number,
    out: Uint8Array,
    outAt: number,
    outLength: number,
  ): void;
  /** Zeroes and frees the key. Idempotent. */
  dispose(): void;
}
