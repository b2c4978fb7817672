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
  // Each pass does two stages of the transform, which halves the number of loads and stores.
  let step = 1;
  for (; 4 * step <= size; step *= 4)
    for (let block = start; block < end; block += 4 * step)
      for (let at = block; at < block + step; at++) {
        const first = vector[at];
        const second = vector[at + step];
        const third = vector[at + 2 * step];
        const fourth = vector[at + 3 * step];
        vector[at] = first + second + (third + fourth);
        vector[at + step] = first - second + (third - fourth);
        vector[at + 2 * step] = first + second - (third + fourth);
        vector[at + 3 * step] = first - second - (third - fourth);
      }
  for (let at = start; at + step < end; at++) {
    const other = vector[at + step];
    vector[at + step] = vector[at] - other;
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
