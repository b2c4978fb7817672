/**
 * Counts the memory of one search index. Indexes keep their data in typed arrays, outside the
 * JavaScript heap, so that the garbage collector does not have to visit millions of objects.
 * @module
 */

type NumberArray =
  | Uint8Array
  | Uint16Array
  | Int32Array
  | Uint32Array
  | Float32Array
  | Float64Array;

const lengthMin = 16;
const growth = 1.5;

export class MemoryMeter {
  /** All memory that the index has allocated. */
  bytes = 0;
  /** The part of `bytes` that is unused, and that later documents can reuse. */
  freeBytes = 0;

  /**
   * Returns `array` if it has at least `length` elements, and otherwise a larger copy.
   * @param filler - The value of the new elements.
   */
  grow<T extends NumberArray>(array: T, length: number, filler = 0): T {
    if (length <= array.length) return array;
    const Type = array.constructor as new (length: number) => T;
    const larger = new Type(Math.max(lengthMin, Math.ceil(length * growth)));
    larger.set(array);
    if (filler !== 0) larger.fill(filler, array.length);
    this.bytes += larger.byteLength - array.byteLength;
    return larger;
  }
}
