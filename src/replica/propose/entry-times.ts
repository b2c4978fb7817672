/**
 * Timestamps of batches: milliseconds and a logical counter. Each is greater than the one before.
 * @module
 */
import type { BatchEncoder } from "../../formats/codec/batch.ts";

const logicalMax = 0xffff;

export class EntryTimes {
  private lastMs = 0;
  private lastLogical = 0;

  /** Writes the next timestamp. @param nowMs - The earliest possible time. */
  stamp(writer: BatchEncoder, nowMs: number): void {
    const now = Math.max(nowMs, this.lastMs);
    this.lastLogical = now === this.lastMs ? this.lastLogical + 1 : 0;
    this.lastMs = now;
    if (this.lastLogical > logicalMax) {
      this.lastMs++;
      this.lastLogical = 0;
    }
    writer.seal(this.lastMs, this.lastLogical);
  }
}
