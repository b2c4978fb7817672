/**
 * The interface of a KEK provider. A KEK only wraps DEKs, and belongs outside the cluster's
 * disks. The node uses it at startup and for key changes, never for a read or write. Every wrapped
 * key is authenticated together with its cluster, purpose and key id, so it cannot be unwrapped in
 * any other context.
 * @module
 */

/** Keeps a credential valid, so that the next startup can still use it. */
export interface Renewal {
  /** True if `run` should be called now. It is cheap, and stays true after a failure. */
  isDue(): boolean;
  /** @throws the same errors as `KekProvider.wrap`; KEK_TOKEN_EXPIRING. */
  run(): Promise<void>;
}

/** `binding` is `cluster id 16 | purpose u8 | key_id u32`: authenticated, not stored. */
export interface KekProvider {
  /**
   * Id of the key: the same wherever the key is read from, and different for different keys. It
   * reveals nothing about the key. It is stored with every wrapped key. At most 255 bytes.
   */
  readonly id: string;
  /** Scheme of the KEK's name: `file`, `vault`, … */
  readonly provider: string;
  /** True if the service has not recovered from a temporary failure. Absent for a local KEK. */
  readonly isUnavailable?: boolean;
  /**
   * @param dek - 32 bytes; the caller must zero its own copy.
   * @throws KEK_UNAVAILABLE, which is retryable. A remote KEK also throws permanent errors:
   *   KEK_CREDENTIALS, KEK_DENIED, KEK_NOT_FOUND, KEK_DISABLED, KEK_UNSUITABLE, KEK_UNTRUSTED,
   *   KEK_REFUSED, KEK_DRIVER_MISSING.
   */
  wrap(dek: Uint8Array, binding: Uint8Array): Promise<Buffer>;
  /**
   * @returns the DEK in a new buffer of 32 bytes, which the caller must zero.
   * @throws KEK_WRONG if the wrapped key is corrupted, or was created by another KEK or for another
   *   binding; otherwise the same errors as `wrap`.
   */
  unwrap(wrapped: Uint8Array, binding: Uint8Array): Promise<Buffer>;
  /**
   * Checks that the next startup would find this key at its source: the key file may have been
   * deleted or replaced while the key is in memory. Absent if the source cannot be checked.
   * @throws KEK_MISSING, KEK_REPLACED, KEK_PERMISSIONS, KEK_SIZE, KEK_UNAVAILABLE.
   */
  confirm?(): Promise<void>;
  /** Absent or null if the KEK has no credential that expires unless it is renewed. */
  readonly renewal?: Renewal | null;
  /** Zeroes the key in memory. Idempotent. `wrap` and `unwrap` must not be called afterwards. */
  close(): void;
}

/** Size of a DEK, and the maximum size of its wrapped key in the file formats. */
export const dekBytes = 32;
export const wrapBytesMax = 4096;
