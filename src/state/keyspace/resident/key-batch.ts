/**
 * A few keys that will be looked up soon, and their hashes, in the layout that the addon's
 * `cachePrefetchKeys` takes: the hash secret in three integers and the number of keys; then start,
 * end, tweak and hash of each key. The addon fills in the hashes.
 * @module
 */
import { type HashSecret, hashKey, tweakOf } from "../pages/hash.ts";

const head = 4;
const row = 4;

export class KeyBatch {
  private readonly secret: HashSecret;
  private readonly rows: Int32Array;

  /** @param max - Maximum number of keys. */
  constructor(secret: HashSecret, max: number) {
    this.secret = secret;
    this.rows = new Int32Array(head + max * row);
    this.rows.set([secret.seed, secret.first, secret.second]);
  }

  /** Sets key `n` to the range [start, end) of a buffer that is supplied later. */
  add(n: number, keyspace: number, start: number, end: number): void {
    const at = head + n * row;
    this.rows[at] = start;
    this.rows[at + 1] = end;
    this.rows[at + 2] = tweakOf(keyspace);
  }

  /** Hashes key `n` in JavaScript. */
  hashHere(n: number, buffer: Buffer): number {
    const { rows, secret } = this;
    const at = head + n * row;
    const start = rows[at];
    const end = rows[at + 1];
    const tweak = rows[at + 2];
    const hash = hashKey(secret, tweak, buffer, start, end);
    rows[at + 3] = hash;
    return hash;
  }

  /** Returns the hash of key `n`. Valid after the prefetch. */
  hash(n: number): number {
    return this.rows[head + n * row + 3];
  }

  /** Returns the layout of the first `count` keys. */
  of(count: number): Int32Array {
    this.rows[head - 1] = count;
    return this.rows;
  }
}
