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
import type { VectorOptions } from "../schema/definition.ts";
import { dotProduct } from "./distance.ts";
import type { VectorKernels } from "./kernels.ts";
import { quantize, queryCodeMax, storedCodeMax } from "./quantization.ts";
import { SignCodes, type SignQuery } from "./sign-codes.ts";

/** Each row has a scale, a length, an error, and its own part of the distance. */
const numbersPerRow = 4;
/** Covers the rounding of exact distances to single precision, and all errors of doubles. */
const relativeTolerance = 3e-7;
const absoluteTolerance = 1e-37;

/** A query vector, prepared for the center of the current page, and the buffers for its results. */
export class PageQuery {
  readonly kernels: VectorKernels;
  /** Null in an exact search. */
  readonly signs: SignQuery | null;
  /** The weight of the dot product in a distance. */
  readonly multiplier: number;
  readonly codes: Int16Array;
  center: Float64Array | null = null;
  /** The quantization of q - c. */
  offset = { scale: 0, length: 0, error: 0 };
  /** The part of a distance that depends only on the query, and the size of its terms. */
  own = 0;
  size = 0;
  /** The rows to examine, as positions in the page. */
  readonly rows: Int32Array;
  readonly products: Int32Array;
  /** The results: the exact distance of each of `rows` lies between these bounds. */
  readonly lower: Float64Array;
  readonly upper: Float64Array;
  private readonly vector: Float64Array;

  constructor(vector: Float64Array, layout: PageLayout, signs: SignQuery | null) {
    this.vector = vector;
    this.kernels = layout.kernels;
    this.signs = signs;
    this.multiplier = layout.options.metric === "L2" ? 2 : 1;
    this.codes = new Int16Array(vector.length);
    this.rows = new Int32Array(layout.rowsPerPage);
    this.products = new Int32Array(layout.rowsPerPage);
    this.lower = new Float64Array(layout.rowsPerPage);
    this.upper = new Float64Array(layout.rowsPerPage);
  }

  prepare(center: Float64Array): void {
    const { vector, multiplier } = this;
    const isEuclidean = multiplier === 2;
    this.center = center;
    this.offset = quantize(vector, center, queryCodeMax(vector.length), this.codes, 0);
    this.own = isEuclidean ? this.offset.length ** 2 : 1 - dotProduct(vector, center);
    // The terms of a distance may cancel, so the rounding error depends on their sizes.
    this.size = this.offset.length + (isEuclidean ? 0 : Math.sqrt(dotProduct(center, center)));
    this.signs?.prepare(vector, center, multiplier);
  }
}

/** What all pages of a column have in common. */
export interface PageLayout {
  readonly options: VectorOptions;
  readonly rowsPerPage: number;
  readonly kernels: VectorKernels;
}

/** In `VectorPage.docs`, a row that is not in use. */
export const noDocument = -1;

export class VectorPage {
  readonly center: Float64Array;
  /** Null in a FLAT field. */
  readonly signs: SignCodes | null;
  /** The document of each row. */
  readonly docs: Int32Array;
  /** The column's version when each row was written, and the highest of them. */
  readonly versions: Float64Array;
  version = 0;
  private readonly isEuclidean: boolean;
  private readonly codes: Int8Array;
  private readonly numbers: Float64Array;

  constructor(center: Float64Array, { options, rowsPerPage }: PageLayout) {
    this.center = center;
    this.signs = options.algorithm !== "FLAT" ? new SignCodes(center.length, rowsPerPage) : null;
    this.docs = new Int32Array(rowsPerPage).fill(noDocument);
    this.versions = new Float64Array(rowsPerPage);
    this.isEuclidean = options.metric === "L2";
    this.codes = new Int8Array(rowsPerPage * center.length);
    this.numbers = new Float64Array(rowsPerPage * numbersPerRow);
  }

  static bytesPerRow({ algorithm, dimensions }: VectorOptions): number {
    const signBytes = algorithm !== "FLAT" ? SignCodes.bytesPerRow(dimensions) : 0;
    return dimensions + 8 * numbersPerRow + 12 + signBytes;
  }

  put(row: number, doc: number, vector: Float64Array, version: number): void {
    const { center, numbers, codes } = this;
    const start = row * center.length;
    const { scale, length, error } = quantize(vector, center, storedCodeMax, codes, start);
    let along = 0;
    for (let n = 0; n < center.length; n++) along += center[n] * (vector[n] - center[n]);
    const own = this.isEuclidean ? length * length : -along;
    const at = row * numbersPerRow;
    numbers[at] = scale;
    numbers[at + 1] = length;
    numbers[at + 2] = error;
    numbers[at + 3] = own;
    this.signs?.put(row, vector, center, own);
    this.docs[row] = doc;
    this.versions[row] = version;
    this.version = version;
  }

  /** Fills in the bounds of the first `count` rows of a query that is prepared for this page. */
  estimate(query: PageQuery, count: number): void {
    const { numbers } = this;
    const { rows, products, lower, upper, multiplier, own, size: querySize } = query;
    const { scale: queryScale, length: queryLength, error: queryError } = query.offset;
    query.kernels.dotProducts(query.codes, this.codes, rows, count, products);
    for (let n = 0; n < count; n++) {
      const at = rows[n] * numbersPerRow;
      const length = numbers[at + 1];
      const error = numbers[at + 2];
      const product = products[n] * queryScale * numbers[at];
      const estimate = own + numbers[at + 3] - multiplier * product;
      const size = querySize + length;
      const slack =
        multiplier * (queryLength * error + queryError * (length + error)) +
        relativeTolerance * (Math.abs(estimate) + 2 - multiplier) +
        (1e-11 * size * size + absoluteTolerance);
      lower[n] = estimate - slack;
      upper[n] = estimate + slack;
    }
  }
}
