/**
 * Assigns small integer ids, and reuses released ones, so that arrays indexed by id stay dense.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { MemoryMeter } from "./memory-meter.ts";

export class IdPool {
  /** All ids are below this number. */
  end = 0;
  private readonly meter: MemoryMeter;
  private released = new Int32Array(0);
  private releasedCount = 0;

  constructor(meter: MemoryMeter) {
    this.meter = meter;
  }

  /** The number of ids in use. */
  get size(): number {
    return this.end - this.releasedCount;
  }

  take(): number {
    return this.releasedCount > 0 ? this.released[--this.releasedCount] : this.end++;
  }

  release(id: number): void {
    assert(id >= 0 && id < this.end && this.size > 0, "a released id was not in use");
    this.released = this.meter.grow(this.released, this.releasedCount + 1);
    this.released[this.releasedCount++] = id;
  }
}
