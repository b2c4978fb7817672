/**
 * Binary quantization for approximate search, after Gao and Long, "RaBitQ" (SIGMOD 2024). Each row
 * keeps only the signs of its rotated residual, and one factor. They give an unbiased estimate of
 * the dot product with a query, whose error is close to a normal distribution of known width. A
 * scan skips the rows that would be too far away even if their estimate erred by a chosen number
 * of standard deviations. Data that suits the estimate badly therefore costs time, not recall.
 * @module
 */
import type { VectorKernels } from "./kernels.ts";
import { rotate, rotatedLength } from "./rotation.ts";

/**
 * The standard deviation of an estimate, divided by the row's factor and the query's length. It
 * holds for normally distributed elements, with one bit for the row and two for the query.
 */
const deviation = 0.71;
/** The best boundary between a query's small and large elements, relative to their mean size. */
const largeElementMin = 1.23;
/** Single precision represents a row's numbers accurately enough within this range. */
const factorMin = 1e-15;
const numberMax = 1e30;

/** A query, with two bits per dimension: its sign, and whether the element is small or large. */
export class SignQuery {
  readonly planes: Int32Array;
  /** See `VectorKernels.screenRows`. */
  readonly weights = new Float64Array(4);
  private readonly rotated: Float64Array;
  private readonly deviations: number;

  /** @param deviations - The error that is allowed for, in standard deviations. */
  constructor(dimensions: number, deviations: number) {
    this.rotated = new Float64Array(rotatedLength(dimensions));
    this.planes = new Int32Array(this.rotated.length / 16);
    this.deviations = deviations;
  }

  /** @param multiplier - The weight of the dot product in the distance. */
  prepare(query: Float64Array, center: Float64Array, multiplier: number): void {
    const { rotated, planes, weights } = this;
    const { length } = rotated;
    rotate(query, center, rotated);
    const { sum, squares } = sizesOf(rotated);
    const boundary = (largeElementMin * sum) / length;
    let largeSum = 0;
    let largeCount = 0;
    planes.fill(0);
    for (let n = 0; n < length; n++) {
      const isPositive = rotated[n] > 0;
      const isLarge = Math.abs(rotated[n]) > boundary;
      if (isPositive) planes[n >> 5] |= 1 << n;
      if (isPositive === isLarge) planes[(length + n) >> 5] |= 1 << n;
      if (isLarge) largeSum += Math.abs(rotated[n]);
      if (isLarge) largeCount++;
    }
    const large = largeSum / largeCount || 0;
    const small = (sum - largeSum) / (length - largeCount) || 0;
    // Rounding shortens the query, which would bias every estimate.
    const gain = squares / (large * largeSum + small * (sum - largeSum)) || 0;
    const slack = this.deviations * deviation * Math.sqrt(squares);
    weights[0] = multiplier * (gain * large * length + slack);
    weights[1] = multiplier * gain * (large + small);
    weights[2] = multiplier * gain * (large - small);
  }
}

function sizesOf(vector: Float64Array): { sum: number; squares: number } {
  let sum = 0;
  let squares = 0;
  for (let n = 0; n < vector.length; n++) {
    sum += Math.abs(vector[n]);
    squares += vector[n] * vector[n];
  }
  return { sum, squares };
}

let scratch = new Float64Array(0);

/** The signs of the rows of one page. */
export class SignCodes {
  private readonly words: number;
  private readonly signs: Int32Array;
  private readonly numbers: Float32Array;

  constructor(dimensions: number, rows: number) {
    this.words = rotatedLength(dimensions) / 32;
    this.signs = new Int32Array(rows * this.words);
    this.numbers = new Float32Array(2 * rows);
  }

  static bytesPerRow(dimensions: number): number {
    return rotatedLength(dimensions) / 8 + 8;
  }

  /** @param own - The part of the distance that depends only on the row. */
  put(row: number, vector: Float64Array, center: Float64Array, own: number): void {
    const { words, signs, numbers } = this;
    if (scratch.length !== 32 * words) scratch = new Float64Array(32 * words);
    const rotated = scratch;
    rotate(vector, center, rotated);
    for (let word = 0; word < words; word++) {
      let bits = 0;
      for (let n = 0; n < 32; n++) bits |= Number(rotated[32 * word + n] > 0) << n;
      signs[row * words + word] = bits;
    }
    const { sum, squares } = sizesOf(rotated);
    const factor = squares / sum;
    const isInRange = factor > factorMin && factor + Math.abs(own) < numberMax;
    // A row whose numbers do not fit is never skipped.
    numbers[2 * row] = isInRange ? own : -Infinity;
    numbers[2 * row + 1] = isInRange ? factor : 0;
  }

  /**
   * Lists the rows whose distance, without the query's own part, is not unlikely to be at most
   * `limit`. @returns their number.
   */
  screen(query: SignQuery, limit: number, kernels: VectorKernels, rows: Int32Array): number {
    query.weights[3] = limit;
    return kernels.screenRows(query.planes, this.signs, this.numbers, query.weights, rows);
  }
}
