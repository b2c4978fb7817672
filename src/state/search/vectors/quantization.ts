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
