/**
 * Counts nonces for AES-256-GCM. Two messages encrypted with one key must never share a nonce: that
 * reveals both plaintexts and allows forgery (NIST SP 800-38D, section 8). As in section 8.2.1, the
 * last four bytes of a nonce are an invocation field, the write count. Each subkey has one counter,
 * which alone keeps the nonces of a process distinct, and which stays exhausted at its limit.
 *
 * A counter block is `node16 u16 | epoch u16 | write_count u64`, big-endian. `BatchSealer` turns it
 * into the nonce by replacing its first eight bytes.
 * @module
 */
import { assert, assertInteger } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";

/** Identifies one incarnation of a node. */
export interface Writer {
  readonly node16: number;
  /** 1..65535. It must already be durably registered for this incarnation. */
  readonly epoch: number;
}

/** Returns each write count once, starting at 1. */
export class NonceCounter {
  readonly #writer: number;
  readonly #countMax: number;
  #count = 0;

  /** @param countMax - The last write count, which must fit into the nonce's last four bytes. */
  constructor({ node16, epoch }: Writer, countMax: number) {
    assertInteger(node16, { min: 0, max: 0xffff });
    assertInteger(epoch, { min: 1, max: 0xffff });
    assertInteger(countMax, { min: 1, max: 0xffff_ffff });
    this.#writer = (node16 << 16) | epoch;
    this.#countMax = countMax;
  }

  /**
   * Writes the next counter block to `buffer[at, at + 12)`.
   * @throws CRYPTO_NONCES_EXHAUSTED after the last one, as do all later calls.
   */
  write(buffer: Uint8Array, at: number): void {
    if (this.#count === this.#countMax) throw new StrongroomError("CRYPTO_NONCES_EXHAUSTED");
    assert(at >= 0 && at + 12 <= buffer.length, "the nonce must be within its buffer");
    writeWord(buffer, at, this.#writer);
    writeWord(buffer, at + 4, 0);
    writeWord(buffer, at + 8, ++this.#count);
  }
}

function writeWord(buffer: Uint8Array, at: number, word: number): void {
  buffer[at] = word >>> 24;
  buffer[at + 1] = word >>> 16;
  buffer[at + 2] = word >>> 8;
  buffer[at + 3] = word;
}
