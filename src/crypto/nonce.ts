/**
 * Nonces for AES-256-GCM. Two messages encrypted with one key must never share a nonce: that
 * reveals both plaintexts and allows forgery (NIST SP 800-38D, section 8). Our nonces are counters
 * rather than random values, as in section 8.2.1: (node16, epoch) is the fixed field, the write
 * count is the invocation field. Each subkey has one counter. After an overflow the counter stays
 * exhausted.
 *
 * `node16 u16 | epoch u16 | write_count u64`, big-endian, 12 bytes.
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

export const writeCountMax = 0xffff_ffff_ffff_ffffn;

/** Returns each nonce once. */
export class NonceCounter {
  readonly #writer: Writer;
  // Two words, because a bigint per record would cost more than the rest of the nonce.
  #high: number;
  #low: number;
  #overflowed = false;

  /** @param first - First write count. Tests set it to reach the end of the range. */
  constructor(writer: Writer, first = 1n) {
    assertInteger(writer.node16, { min: 0, max: 0xffff });
    assertInteger(writer.epoch, { min: 1, max: 0xffff });
    assert(first >= 1n && first <= writeCountMax, "the write count starts at 1");
    this.#writer = { node16: writer.node16, epoch: writer.epoch };
    this.#high = Number(first >> 32n);
    this.#low = Number(first & 0xffff_ffffn);
  }

  /**
   * Writes the next nonce to `buffer[at, at + 12)`.
   * @throws CRYPTO_NONCES_EXHAUSTED after the last nonce, as do all later calls.
   */
  write(buffer: Uint8Array, at: number): void {
    if (this.#overflowed) throw new StrongroomError("CRYPTO_NONCES_EXHAUSTED");
    assert(at >= 0 && at + 12 <= buffer.length, "the nonce must be within its buffer");
    const { node16, epoch } = this.#writer;
    buffer[at] = node16 >>> 8;
    buffer[at + 1] = node16;
    buffer[at + 2] = epoch >>> 8;
    buffer[at + 3] = epoch;
    writeWord(buffer, at + 4, this.#high);
    writeWord(buffer, at + 8, this.#low);
    this.#advance();
  }

  #advance(): void {
    if (this.#low < 0xffff_ffff) {
      this.#low++;
    } else if (this.#high < 0xffff_ffff) {
      this.#low = 0;
      this.#high++;
    } else {
      this.#overflowed = true;
    }
  }
}

function writeWord(buffer: Uint8Array, at: number, word: number): void {
  buffer[at] = word >>> 24;
  buffer[at + 1] = word >>> 16;
  buffer[at + 2] = word >>> 8;
  buffer[at + 3] = word;
}
