/**
 * A fixed number of quantized vectors with a common center. Embeddings often share a large offset,
 * which would use up the precision of one byte per element, so each row stores only its residual:
 * its difference from the center.
 *
 * With the query q, the center c and the residual r, a distance splits into a part that depends
 * only on the query, a part that depends only on the row, and one dot product that is approximated:
 *
 *     L2:          |q - c|²    +  |r|²   - 2 (q - c)·r
 *     IP, COSINE:  1 - q·c     -  c·r    -   (q - c)·r
 * @module
 */
import { dotProduct } from "./distance.ts";
import { type DotProducts, quantize, queryCodeMax, storedCodeMax } from "./quantization.ts";

/** Each row has a scale, a length, an error, and its own part of the distance. */
const numbersPerRow = 4;
/** Covers the rounding of exact distances to single precision, and all errors of doubles. */
const relativeTolerance = 3e-7;
const absoluteTolerance = 1e-37;

/** The buffers of one scan, which all its pages share. */
export class PageScan {
  readonly query: Float64Array;
  readonly queryCodes: Int16Array;
  readonly dotProducts: DotProducts;
  /** The rows to examine, as positions in the page. */
  readonly rows: Int32Array;
  count = 0;
  readonly products: Int32Array;
  /** The results: the exact distance of each of `rows` lies between these bounds. */
  readonly lower: Float64Array;
  readonly upper: Float64Array;

  constructor(query: Float64Array, rowsPerPage: number, dotProducts: DotProducts) {
    this.query = query;
    this.queryCodes = new Int16Array(query.length);
    this.dotProducts = dotProducts;
    this.rows = new Int32Array(rowsPerPage);
    this.products = new Int32Array(rowsPerPage);
    this.lower = new Float64Array(rowsPerPage);
    this.upper = new Float64Array(rowsPerPage);
  }
}

export class VectorPage {
  private readonly center: Float64Array;
  private readonly isEuclidean: boolean;
  private readonly codes: Int8Array;
  private readonly numbers: Float64Array;

  constructor(center: Float64Array, rows: number, isEuclidean: boolean) {
    this.center = center;
    this.isEuclidean = isEuclidean;
    this.codes = new Int8Array(rows * center.length);
    this.numbers = new Float64Array(rows * numbersPerRow);
  }

  static bytesPerRow(dimensions: number): number {
    return dimensions + 8 * numbersPerRow;
  }

  put(row: number, vector: Float64Array): void {
    const { center, numbers, codes } = this;
    const start = row * center.length;
    const { scale, length, error } = quantize(vector, center, storedCodeMax, codes, start);
    let along = 0;
    for (let n = 0; n < center.length; n++) along += center[n] * (vector[n] - center[n]);
    const at = row * numbersPerRow;
    numbers[at] = scale;
    numbers[at + 1] = length;
    numbers[at + 2] = error;
    numbers[at + 3] = this.isEuclidean ? length * length : -along;
  }

  /** Fills in `scan.lower` and `scan.upper`. */
  estimate(scan: PageScan): void {
    const { center, numbers, isEuclidean } = this;
    const { query, rows, count, products, lower, upper } = scan;
    const offset = quantize(query, center, queryCodeMax(query.length), scan.queryCodes, 0);
    const queryPart = isEuclidean ? offset.length ** 2 : 1 - dotProduct(query, center);
    const factor = isEuclidean ? 2 : 1;
    // The terms of a distance may cancel, so the rounding error depends on their sizes.
    const centerLength = isEuclidean ? 0 : Math.sqrt(dotProduct(center, center));
    const querySize = offset.length + centerLength;
    scan.dotProducts(scan.queryCodes, this.codes, rows, count, products);
    for (let n = 0; n < count; n++) {
      const at = rows[n] * numbersPerRow;
      const length = numbers[at + 1];
      const error = numbers[at + 2];
      const product = products[n] * offset.scale * numbers[at];
      const estimate = queryPart + numbers[at + 3] - factor * product;
      const size = querySize + length;
      const slack =
        factor * (offset.length * error + offset.error * (length + error)) +
        relativeTolerance * (Math.abs(estimate) + 2 - factor) +
        (1e-11 * size * size + absoluteTolerance);
      lower[n] = estimate - slack;
      upper[n] = estimate + slack;
    }
  }
}
