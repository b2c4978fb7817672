/**
 * Exact distances between vectors, as Redis defines them: the squared Euclidean distance for L2,
 * one minus the inner product for IP, and one minus the cosine of the angle for COSINE.
 * @module
 */
import type { VectorOptions } from "../schema/definition.ts";

export function dotProduct(one: Float64Array, other: Float64Array): number {
  let sum = 0;
  for (let n = 0; n < one.length; n++) sum += one[n] * other[n];
  return sum;
}

/**
 * Scales a COSINE vector to length 1, in place, so that its metric becomes the same as IP. A zero
 * vector stays zero, and so has the distance 1 from every vector.
 */
export function normalize(vector: Float64Array, { metric }: VectorOptions): Float64Array {
  const length = metric === "COSINE" ? Math.sqrt(dotProduct(vector, vector)) : 0;
  if (length > 0) for (let n = 0; n < vector.length; n++) vector[n] /= length;
  return vector;
}

/**
 * The distance between two vectors that have passed through `normalize`. Unless the elements are
 * doubles, it is rounded to single precision, so that equal directions have the distance 0.
 */
export function distanceOf(one: Float64Array, other: Float64Array, options: VectorOptions): number {
  const round = options.elementType === "FLOAT64" ? Number : roundToSingle;
  if (options.metric !== "L2") return round(1 - round(dotProduct(one, other)));
  let sum = 0;
  for (let n = 0; n < one.length; n++) sum += (one[n] - other[n]) * (one[n] - other[n]);
  return round(sum);
}

/** A number that is too large for single precision keeps its value. */
function roundToSingle(value: number): number {
  const rounded = Math.fround(value);
  return Number.isFinite(rounded) ? rounded : value;
}
