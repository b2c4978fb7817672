/**
 * The two inner loops of vector search. The addon has faster versions of both, in
 * native/src/keyspace/vectors.c.
 * @module
 */
import { popCount } from "../structures/bit-set.ts";

export interface VectorKernels {
  /**
   * Computes the dot product of `query` with each of the first `count` rows that `rows` lists, and
   * stores them in `products`. Row n starts at `codes[n * query.length]`.
   */
  dotProducts(
    query: Int16Array,
    codes: Int8Array,
    rows: Int32Array,
    count: number,
    products: Int32Array,
  ): void;

  /**
   * Lists in `rows` each row for which `own - factor * (base - high * h1 - low * h2)` is not above
   * `limit`, where h1 and h2 are the Hamming distances between its signs and the two planes.
   * @param planes - Two bit strings, each as long as one row of `signs`: a multiple of 64 bits.
   * @param numbers - For each row: own, factor.
   * @param weights - base, high, low, limit.
   * @returns the number of listed rows.
   */
  screenRows(
    planes: Int32Array,
    signs: Int32Array,
    numbers: Float32Array,
    weights: Float64Array,
    rows: Int32Array,
  ): number;
}

export const portableKernels: VectorKernels = {
  dotProducts(query, codes, rows, count, products) {
    for (let n = 0; n < count; n++) {
      const start = rows[n] * query.length;
      let sum = 0;
      for (let at = 0; at < query.length; at++) sum = (sum + query[at] * codes[start + at]) | 0;
      products[n] = sum;
    }
  },

  screenRows(planes, signs, numbers, weights, rows) {
    const [base, high, low, limit] = weights;
    const words = planes.length >> 1;
    let count = 0;
    for (let row = 0; 2 * row < numbers.length; row++) {
      let first = 0;
      let second = 0;
      for (let at = 0; at < words; at++) {
        first += popCount(signs[row * words + at] ^ planes[at]);
        second += popCount(signs[row * words + at] ^ planes[words + at]);
      }
      const product = numbers[2 * row + 1] * (base - high * first - low * second);
      if (!(numbers[2 * row] - product > limit)) rows[count++] = row;
    }
    return count;
  },
};
