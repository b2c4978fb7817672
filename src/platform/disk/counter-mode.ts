/**
 * AES-256-CTR (NIST SP 800-38A, section 6.5) that can begin at any byte of a key stream. A cipher
 * of `node:crypto` is bound to one initial counter, and creating it costs far more than decrypting
 * a short record. One block cipher therefore encrypts the counters of all key streams.
 * @module
 */
import { type Cipheriv, createCipheriv } from "node:crypto";
import { assert } from "../../base/assert.ts";

export const counterBytes = 16;
/** The maximum length of a key stream. */
const streamBytesMax = 4096;
const wordMax = 0xffff_ffff;

const counters = new Uint8Array(streamBytesMax);
const counterView = new DataView(counters.buffer);

const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Writes the counters of the blocks [first, end). All 128 bits count, as in OpenSSL. */
function writeCounters(initial: DataView, first: number, end: number): Uint8Array {
  const high = initial.getUint32(0);
  const upper = initial.getUint32(4);
  const lower = initial.getUint32(8);
  for (let at = 0, low = initial.getUint32(12) + first; at < (end - first) * counterBytes; low++) {
    const carry = low > wordMax ? 1 : 0;
    const middleCarry = lower === wordMax ? carry : 0;
    counterView.setUint32(at, high + (upper === wordMax ? middleCarry : 0));
    counterView.setUint32(at + 4, upper + middleCarry);
    counterView.setUint32(at + 8, lower + carry);
    counterView.setUint32(at + 12, low);
    at += counterBytes;
  }
  return counters.subarray(0, (end - first) * counterBytes);
}

export class CounterMode implements Disposable {
  readonly #aes: Cipheriv;
  #isDisposed = false;

  /** Copies the key, and zeroes the argument. */
  constructor(key: Buffer) {
    this.#aes = createCipheriv("aes-256-ecb", key, null).setAutoPadding(false);
    key.fill(0);
  }

  /**
   * Encrypts or decrypts `data` in place.
   * @param offset - The position of `data` in the key stream that begins with `counter`.
   */
  apply(counter: Uint8Array, offset: number, data: Uint8Array): void {
    const { length } = data;
    assert(offset + length <= streamBytesMax);
    const first = Math.floor(offset / counterBytes);
    const end = Math.ceil((offset + length) / counterBytes);
    const blocks = this.#aes.update(writeCounters(viewOf(counter), first, end));
    const stream = viewOf(blocks.subarray(offset % counterBytes));
    const words = viewOf(data);
    let at = 0;
    for (; at + 4 <= length; at += 4)
      words.setInt32(at, words.getInt32(at, true) ^ stream.getInt32(at, true), true);
    for (; at < length; at++) data[at] ^= stream.getUint8(at);
  }

  /** OpenSSL zeroes the key when the cipher ends. Idempotent. */
  [Symbol.dispose](): void {
    if (!this.#isDisposed) this.#aes.final();
    this.#isDisposed = true;
  }
}
