/**
 * The page cache of a MemoryDisk. It begins empty, knows a range by its first byte, and counts the
 * reads of records that wait for the disk.
 * @module
 */

export class MemoryPageCache {
  /** Reads for which the calling thread has waited. */
  blockingReads = 0;
  /**
   * Reads on other threads, and the rounds in which they ended. All reads in progress end together.
   */
  fetches = 0;
  rounds = 0;
  /** True: the kernel drops each range at once. */
  forgets = false;
  private readonly ranges = new Set<string>();
  private readonly inFlight: (() => void)[] = [];
  private isHeld = false;
  /** The range that `has` has just denied. Only readers of single records ask. */
  private missed = "";

  has(path: string, position: number): boolean {
    const range = `${position} ${path}`;
    this.missed = this.ranges.has(range) ? "" : range;
    return this.missed === "";
  }

  add(path: string, position: number): void {
    if (!this.forgets) this.ranges.add(`${position} ${path}`);
  }

  read(path: string, position: number): void {
    if (this.missed === `${position} ${path}`) this.blockingReads++;
    this.missed = "";
    this.add(path, position);
  }

  fetch(end: () => void): void {
    this.fetches++;
    if (this.inFlight.push(end) === 1) setImmediate(() => this.endRound());
  }

  /** While it is true, no fetch ends. */
  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.endRound();
  }

  private endRound(): void {
    if (this.isHeld || this.inFlight.length === 0) return;
    this.rounds++;
    for (const end of this.inFlight.splice(0)) end();
  }
}
