/**
 * Scalar quantization: a vector is approximated by small integers times one scale factor. The
 * length of the rounding error is kept, because it bounds the error of every dot product
 * (Cauchy-Schwarz inequality).
 * @module
 */

interface Quantized {
  /** Each element is approximately its integer times this factor. */
  readonly scale: number;
  /** The Euclidean lengths of the vector and of its rounding error. */
  readonly length: number;
  readonly error: number;
}

/**
 * Computes the dot product of `query` with each of the first `count` rows that `rows` lists, and
 * stores them in `products`. Row n starts at `codes[n * query.length]`. The addon has a version
 * that uses SIMD instructions.
 */
export type DotProducts = (
  query: Int16Array,
  codes: Int8Array,
  rows: Int32Array,
  count: number,
  products: Int32Array,
) => void;

export const portableDotProducts: DotProducts = (query, codes, rows, count, products) => {
  for (let n = 0; n < count; n++) {
    const start = rows[n] * query.length;
    let sum = 0;
    for (let at = 0; at < query.length; at++) sum = (sum + query[at] * codes[start + at]) | 0;
    products[n] = sum;
  }
};

/** The largest integer in a stored vector. */
export const storedCodeMax = 127;

/** The largest integer in a query for which a dot product still fits into 32 bits. */
export function queryCodeMax(dimensions: number): number {
  return Math.min(0x7fff, Math.floor(0x7fff_ffff / storedCodeMax / dimensions));
}

/** Writes the integers for `vector - center` to `codes`, starting at `start`. */
export function quantize(
  vector: Float64Array,
  center: Float64Array,
  codeMax: number,
  codes: Int8Array | Int16Array,
  start: number,
): Quantized {
  let largest = 0;
  for (let n = 0; n < vector.length; n++) {
    const size = Math.abs(vector[n] - center[n]);
    if (size > largest) largest = size;
  }
  // A vector that is too short to be scaled consists only of its error.
  const scale = largest > 1e-150 ? largest / codeMax : 1;
  const inverse = 1 / scale;
  let squares = 0;
  let errorSquares = 0;
  for (let n = 0; n < vector.length; n++) {
    const element = vector[n] - center[n];
    const code = Math.floor(element * inverse + 0.5);
    const error = element - code * scale;
    codes[start + n] = code;
    squares += element * element;
    errorSquares += error * error;
  }
  return { scale, length: Math.sqrt(squares), error: Math.sqrt(errorSquares) };
}
