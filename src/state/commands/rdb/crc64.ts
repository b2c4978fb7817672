/**
 * CRC-64 of Redis's DUMP payloads: the reflected Jones polynomial 0xad93d23594c935a9, starting from
 * zero (crc64.c). Computed in two halves of 32 bits, because a BigInt operation per byte would be
 * too slow.
 * @module
 */
const polynomial = 0x95ac9329ac4bc9b5n;
/** Entry `256 * n + byte` is the CRC of that byte followed by n zero bytes ("slicing-by-4"). */
const low = new Int32Array(4 * 256);
const high = new Int32Array(4 * 256);

for (let byte = 0; byte < 256; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = (crc & 1n) === 1n ? (crc >> 1n) ^ polynomial : crc >> 1n;
  low[byte] = Number(crc & 0xffffffffn);
  high[byte] = Number(crc >> 32n);
}
for (let at = 256; at < low.length; at++) {
  const index = low[at - 256] & 0xff;
  low[at] = low[index] ^ ((low[at - 256] >>> 8) | (high[at - 256] << 24));
  high[at] = high[index] ^ (high[at - 256] >>> 8);
}

/** Incremental CRC-64. */
export class Crc64 {
  private lo = 0;
  private hi = 0;

  /** Adds the bytes [start, end). */
  add(bytes: Uint8Array, start = 0, end = bytes.length): void {
    const wordsEnd = end - ((end - start) % 4);
    this.addWords(bytes, start, wordsEnd);
    for (let at = wordsEnd; at < end; at++) {
      const index = (this.lo ^ bytes[at]) & 0xff;
      this.lo = low[index] ^ ((this.lo >>> 8) | (this.hi << 24));
      this.hi = high[index] ^ (this.hi >>> 8);
    }
  }

  private addWords(bytes: Uint8Array, start: number, end: number): void {
    for (let at = start; at < end; at += 4) {
      const { lo } = this;
      const first = 768 + ((lo ^ bytes[at]) & 0xff);
      const second = 512 + (((lo >>> 8) ^ bytes[at + 1]) & 0xff);
      const third = 256 + (((lo >>> 16) ^ bytes[at + 2]) & 0xff);
      const fourth = (lo >>> 24) ^ bytes[at + 3];
      this.lo = this.hi ^ low[first] ^ low[second] ^ low[third] ^ low[fourth];
      this.hi = high[first] ^ high[second] ^ high[third] ^ high[fourth];
    }
  }

  get value(): bigint {
    return (BigInt(this.hi >>> 0) << 32n) | BigInt(this.lo >>> 0);
  }
}

/** CRC-64 of the bytes [0, end). */
export function crc64(bytes: Uint8Array, end = bytes.length): bigint {
  const crc = new Crc64();
  crc.add(bytes, 0, end);
  return crc.value;
}
