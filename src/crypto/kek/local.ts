// Permanent format of a key wrapped by a local KEK, 60 bytes:
//
//   offset  size  field
//        0    12  nonce       random: a KEK wraps a handful of DEKs in total, far from the 2^32
//                             of NIST SP 800-38D, section 8.3
//       12    32  ciphertext  the DEK
//       44    16  tag         AES-256-GCM; the binding is the associated data
/**
 * A KEK that is in the memory of this process, read from a file or the environment. Its id is
 * derived from the key, so the same key has the same id wherever it comes from.
 * @module
 */
import { timingSafeEqual } from "node:crypto";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import { nonceBytes, type Primitives, tagBytes } from "../../platform/crypto/primitives.ts";
import { dekBytes, type KekProvider } from "./provider.ts";

export const kekBytes = 32;
const wrapBytes = nonceBytes + dekBytes + tagBytes;
/** 64 bits of HMAC-SHA-256(KEK, "kek id"), enough to distinguish a few keys. */
const idBytes = 8;
const unnamed = { provider: "local", reread: null } as const;

/** Reads the key again from its source: 32 bytes, which the caller must zero. */
type Reread = () => Promise<Buffer>;

export class LocalKek implements KekProvider {
  readonly id: string;
  readonly provider: string;
  readonly #primitives: Primitives;
  readonly #random: Random;
  readonly #key: Buffer;
  readonly #reread: Reread | null;
  #open = true;

  /**
   * @param key - 32 bytes. The constructor copies them; the caller must zero the original.
   * @param source - Source of the key. `reread` is null if the key cannot be read again.
   */
  constructor(
    key: Uint8Array,
    primitives: Primitives,
    random: Random,
    source: { readonly provider: string; readonly reread: Reread | null } = unnamed,
  ) {
    assert(key.length === kekBytes, "a KEK has 32 bytes");
    this.provider = source.provider;
    this.#reread = source.reread;
    this.#primitives = primitives;
    this.#random = random;
    this.#key = Buffer.allocUnsafeSlow(kekBytes);
    this.#key.set(key);
    const id = Buffer.alloc(idBytes);
    const mac = primitives.mac(key);
    mac.sign(Buffer.from("kek id"), 0, 6, id, 0, idBytes);
    mac.dispose();
    this.id = `local:${id.toString("hex")}`;
  }

  async wrap(dek: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    assert(this.#open, "use of a closed KEK");
    assert(dek.length === dekBytes, "a DEK has 32 bytes");
    // A new DEK must not depend on a key that only exists in this process.
    await this.confirm();
    this.#requireStillOpen();
    const wrapped = Buffer.allocUnsafeSlow(wrapBytes);
    this.#random.public(nonceBytes, dek, binding).copy(wrapped);
    wrapped.set(dek, nonceBytes);
    const aead = this.#primitives.aead(this.#key, binding);
    aead.seal(wrapped, 0, 0, dekBytes);
    aead.dispose();
    return wrapped;
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array): Promise<Buffer> {
    assert(this.#open, "use of a closed KEK");
    if (wrapped.length !== wrapBytes)
      throw new StrongroomError(
        "KEK_WRONG",
        `a wrapped copy of ${wrapped.length} bytes, not ${wrapBytes}`,
      );
    const buffer = Buffer.allocUnsafeSlow(wrapBytes);
    buffer.set(wrapped);
    const aead = this.#primitives.aead(this.#key, binding);
    const opened = aead.open(buffer, 0, 0, dekBytes);
    aead.dispose();
    if (!opened) throw new StrongroomError("KEK_WRONG", `KEK ${this.id} cannot unwrap the key`);
    const dek = Buffer.allocUnsafeSlow(dekBytes);
    buffer.copy(dek, 0, nonceBytes, nonceBytes + dekBytes);
    buffer.fill(0);
    return dek;
  }

  async confirm(): Promise<void> {
    assert(this.#open, "use of a closed KEK");
    if (this.#reread === null) return;
    const found = await this.#reread();
    const same = found.length === kekBytes && timingSafeEqual(found, this.#key);
    found.fill(0);
    this.#requireStillOpen();
    if (!same) throw new StrongroomError("KEK_REPLACED", this.id);
  }

  /** The key may have been zeroed while its file was being read. */
  #requireStillOpen(): void {
    if (!this.#open) throw new StrongroomError("KEK_UNAVAILABLE", `${this.id} has been closed`);
  }

  close(): void {
    this.#open = false;
    this.#key.fill(0);
  }
}
