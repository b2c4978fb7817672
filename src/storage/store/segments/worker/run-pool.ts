/**
 * Reuses the memory of runs. Flushes follow one another continuously, and the kernel would have to
 * clear new pages for each. After a large run only as much memory is kept as ordinary runs need.
 * @module
 */
import { keptRunBytesFor } from "../../../../base/memory-budget.ts";
import { type RunMemory, SegmentRun } from "./run.ts";

export class RunPool {
  private readonly memory: RunMemory;
  private readonly bytesMin: number;
  /** Memory beyond this size is kept only while runs use it. */
  private readonly keptBytesMax: number;
  private kept: SegmentRun | null = null;

  /**
   * @param bytesMin - Minimum size of a run's memory. Untouched pages take no real memory.
   * @param memoryBytes - Memory of the machine or container.
   */
  constructor(memory: RunMemory, bytesMin: number, memoryBytes = Number.POSITIVE_INFINITY) {
    this.keptBytesMax = keptRunBytesFor(memoryBytes);
    this.memory = memory;
    this.bytesMin = bytesMin;
  }

  /** Returns an empty run with space for `bytes`. */
  acquire(bytes: number): SegmentRun {
    const wanted = Math.max(bytes, this.bytesMin);
    const { kept } = this;
    this.kept = null;
    if (kept !== null && kept.buffer.length >= wanted) return kept;
    // Memory that is too small is replaced, because growing it later would copy the records.
    kept?.giveUp();
    return new SegmentRun(this.memory, wanted);
  }

  /** Takes back a run whose memory holds only sealed or overwritten records. */
  release(run: SegmentRun): void {
    const { used } = run;
    run.reset();
    // Without the addon pages cannot be released, and discarded shared memory waits for the garbage
    // collector. In that case keep the memory while runs use at least a quarter of it.
    const fits = run.keep(Math.max(used, this.keptBytesMax)) || used * 4 >= run.touched;
    if (this.kept === null && fits) this.kept = run;
    else run.giveUp();
  }
}
