/**
 * XXH3 with 64 bits, the seed 0 and the default secret: the hash of DIGEST. It is not
 * cryptographic. https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
 * @module
 */
import { commandPrice, price } from "../keyspace/budget.ts";

const secret = Buffer.from(
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f" +
    "cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
    "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
    "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
    "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e" +
    "2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e",
  "hex",
);

const small = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const large = [
  0x9e3779b185ebca87n,
  0xc2b2ae3d27d4eb4fn,
  0x165667b19e3779f9n,
  0x85ebca77c2b2ae63n,
  0x27d4eb2f165667c5n,
];
const mixers = [0x165667919e3779f9n, 0x9fb21c651e98df25n];

const stripeBytes = 64;
const blockBytes = 1024;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const secretAt = (at: number): bigint => secret.readBigUInt64LE(at);
const shifted = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);
const rotated = (value: bigint, bits: bigint): bigint =>
  u64(value << bits) | (value >> (64n - bits));
const avalanche = (value: bigint): bigint =>
  shifted(u64(shifted(u64(value), 37n) * mixers[0]), 32n);

function folded(one: bigint, other: bigint): bigint {
  const product = one * other;
  return u64(product) ^ (product >> 64n);
}

/** Up to 3 bytes. */
function tinyHash(data: Buffer): bigint {
  const { length } = data;
  const joined = data[length - 1] | (length << 8) | (data[0] << 16) | (data[length >> 1] << 24);
  const keyed = BigInt((joined ^ secret.readInt32LE(0) ^ secret.readInt32LE(4)) >>> 0);
  const start = length === 0 ? secretAt(56) ^ secretAt(64) : keyed;
  return shifted(u64(shifted(u64(shifted(start, 33n) * large[1]), 29n) * large[2]), 32n);
}

/** 4 to 16 bytes. */
function shortHash(data: Buffer): bigint {
  const { length } = data;
  if (length > 8) {
    const low = data.readBigUInt64LE(0) ^ secretAt(24) ^ secretAt(32);
    const high = data.readBigUInt64LE(length - 8) ^ secretAt(40) ^ secretAt(48);
    const swapped = Buffer.alloc(8);
    swapped.writeBigUInt64BE(low);
    return avalanche(BigInt(length) + swapped.readBigUInt64LE() + high + folded(low, high));
  }
  const joined = (BigInt(data.readUInt32LE(0)) << 32n) | BigInt(data.readUInt32LE(length - 4));
  const keyed = joined ^ secretAt(8) ^ secretAt(16);
  const mixed = u64((keyed ^ rotated(keyed, 49n) ^ rotated(keyed, 24n)) * mixers[1]);
  return shifted(u64((mixed ^ ((mixed >> 35n) + BigInt(length))) * mixers[1]), 28n);
}

/** Mixes 16 bytes with the secret's bytes starting at `keyAt`. */
const mix = (data: Buffer, at: number, keyAt: number): bigint =>
  folded(
    data.readBigUInt64LE(at) ^ secretAt(keyAt),
    data.readBigUInt64LE(at + 8) ^ secretAt(keyAt + 8),
  );

/** 17 to 240 bytes. */
function mediumHash(data: Buffer): bigint {
  const { length } = data;
  let sum = BigInt(length) * large[0];
  if (length <= 128) {
    for (let n = 0; 32 * n < length; n++)
      sum += mix(data, 16 * n, 32 * n) + mix(data, length - 16 * n - 16, 32 * n + 16);
    return avalanche(sum);
  }
  for (let at = 0; at < 128; at += 16) sum += mix(data, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix(data, at, at - 125);
  return avalanche(sum + mix(data, length - 16, 119));
}

/** The eight accumulators of a long input, as pairs of a low and a high word. */
const lanes = new Uint32Array(16);
const keys = new DataView(secret.buffer, secret.byteOffset, secret.length);

function addToLane(at: number, low: number, high: number): void {
  const sum = lanes[at] + (low >>> 0);
  lanes[at] = sum;
  lanes[at + 1] += high + (sum > 0xffff_ffff ? 1 : 0);
}

/** Adds the product of two u32. Its double is off by less than 2^11, so the high word is exact. */
function addProduct(at: number, one: number, other: number): void {
  const low = Math.imul(one, other) >>> 0;
  addToLane(at, low, Math.round((one * other - low) / 2 ** 32));
}

function accumulate(data: DataView, at: number, keyAt: number): void {
  for (let word = 0; word < 16; word += 2) {
    const low = data.getInt32(at + 4 * word, true);
    const high = data.getInt32(at + 4 * word + 4, true);
    addToLane(word ^ 2, low, high);
    const keyedLow = (low ^ keys.getInt32(keyAt + 4 * word, true)) >>> 0;
    addProduct(word, keyedLow, (high ^ keys.getInt32(keyAt + 4 * word + 4, true)) >>> 0);
  }
}

function scramble(): void {
  const factor = Number(small[0]);
  for (let word = 0; word < 16; word += 2) {
    const low = lanes[word] ^ (lanes[word + 1] >>> 15) ^ keys.getInt32(128 + 4 * word, true);
    lanes[word] = 0;
    lanes[word + 1] = Math.imul(lanes[word + 1] ^ keys.getInt32(132 + 4 * word, true), factor);
    addProduct(word, low >>> 0, factor);
  }
}

const firstLanes = [small[2], ...large.slice(0, 4), small[1], large[4], small[0]].flatMap(
  (lane) => [Number(lane & 0xffff_ffffn), Number(lane >> 32n)],
);

function longHash(data: Buffer): bigint {
  const { length } = data;
  const view = new DataView(data.buffer, data.byteOffset, length);
  lanes.set(firstLanes);
  for (let at = 0; at + stripeBytes < length; at += stripeBytes) {
    accumulate(view, at, (at % blockBytes) / 8);
    if ((at + stripeBytes) % blockBytes === 0) scramble();
  }
  accumulate(view, length - stripeBytes, 121);
  const bytes = Buffer.alloc(stripeBytes);
  for (const [n, word] of lanes.entries()) bytes.writeUInt32LE(word, 4 * n);
  let sum = BigInt(length) * large[0];
  for (let at = 0; at < stripeBytes; at += 16) sum += mix(bytes, at, at + 11);
  return avalanche(sum);
}

/** The hash as 16 hexadecimal digits in lower case. */
export function xxh3(data: Buffer): string {
  const { length } = data;
  const hash =
    length < 4 ? tinyHash : length <= 16 ? shortHash : length <= 240 ? mediumHash : longHash;
  return hash(data).toString(16).padStart(16, "0");
}

/** Units of work for `xxh3`. */
export const xxh3Units = (length: number): number =>
  commandPrice.digest + length * 2 * price.examinedByte;
