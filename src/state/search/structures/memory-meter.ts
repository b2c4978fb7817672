/**
 * Counts the memory of one search index. Indexes keep their data in typed arrays, outside the
 * JavaScript heap, so that the garbage collector does not have to visit millions of objects.
 * @module
 */
import { makeRoom, noteGarbage } from "../../../base/garbage.ts";

type NumberArray =
  Uint8Array | Uint16Array | Int32Array | Uint32Array | Float32Array | Float64Array;

const lengthMin = 16;
const growth = 1.5;
/** Smaller allocations are approved together, once they add up to this size. */
const approvedBytesMin = 32 * 1024;

export class MemoryMeter {
  /** All memory that the index has allocated. */
  bytes = 0;
  /** The part of `bytes` that is unused, and that later documents can reuse. */
  freeBytes = 0;
  /**
   * Refuses an allocation by throwing, after which the structures must not be used any more.
   * `bytes` already includes the addition.
   */
  approve: (addedBytes: number) => void = () => {};
  private unapprovedBytes = 0;

  /** Must be called before an allocation. @throws whatever `approve` throws. */
  reserve(bytes: number): void {
    this.bytes += bytes;
    this.unapprovedBytes += bytes;
    if (this.unapprovedBytes < approvedBytesMin) return;
    this.approve(this.unapprovedBytes);
    this.unapprovedBytes = 0;
    makeRoom(bytes);
  }

  /**
   * Returns `array` if it has at least `length` elements, and otherwise a larger copy.
   * @param filler - The value of the new elements.
   */
  grow<T extends NumberArray>(array: T, length: number, filler = 0): T {
    if (length <= array.length) return array;
    const Type = array.constructor as new (length: number) => T;
    const capacity = Math.max(lengthMin, Math.ceil(length * growth));
    this.reserve((capacity - array.length) * array.BYTES_PER_ELEMENT);
    const larger = new Type(capacity);
    larger.set(array);
    if (filler !== 0) larger.fill(filler, array.length);
    noteGarbage(array.byteLength);
    return larger;
  }
}
