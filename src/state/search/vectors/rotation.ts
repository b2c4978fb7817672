/**
 * A fixed pseudo-random rotation: sign changes followed by Walsh-Hadamard transforms (Ailon and
 * Chazelle, "The Fast Johnson-Lindenstrauss Transform", 2009). It preserves dot products, and
 * spreads each vector evenly over all dimensions, so that every sign carries the same information
 * even if the data is sparse or has a few dominant dimensions.
 * @module
 */

/** A rotated vector is padded to whole 64-bit words. */
export const rotatedLength = (dimensions: number): number => Math.ceil(dimensions / 64) * 64;

/** Rotates `size` elements in place. @param size - A power of two. */
function transform(vector: Float64Array, start: number, size: number, seed: number): void {
  const end = start + size;
  const scale = 1 / Math.sqrt(size);
  for (let at = start, bits = seed; at < end; at++) {
    bits = (Math.imul(bits, 1_664_525) + 1_013_904_223) | 0;
    vector[at] *= ((bits >> 31) | 1) * scale;
  }
  for (let half = 1; half < size; half *= 2)
    for (let block = start; block < end; block += 2 * half)
      for (let at = block; at < block + half; at++) {
        const other = vector[at + half];
        vector[at + half] = vector[at] - other;
        vector[at] += other;
      }
}

/** Writes the rotation of `vector - center` to `rotated`, which must have the `rotatedLength`. */
export function rotate(vector: Float64Array, center: Float64Array, rotated: Float64Array): void {
  for (let n = 0; n < vector.length; n++) rotated[n] = vector[n] - center[n];
  rotated.fill(0, vector.length);
  // The transform needs a power of two, so two overlapping windows cover the other lengths.
  const size = 1 << (31 - Math.clz32(rotated.length));
  transform(rotated, 0, size, 1);
  transform(rotated, rotated.length - size, size, 2);
}
