/**
 * Counts the records that pending writes may take from the front of each tree.
 * @module
 */
import type { Pending } from "./renamed.ts";

export class PendingRemovals {
  private readonly pending: Pending;
  /** In the order of the writes. */
  private readonly all: { name: string; count: number; write: number }[] = [];
  private readonly sums = new Map<string, number>();

  constructor(pending: Pending) {
    this.pending = pending;
  }

  of(name: string): number {
    const { all, pending } = this;
    const first = all.findIndex(({ write }) => write >= pending.written - pending.writes);
    for (const one of all.splice(0, first < 0 ? all.length : first)) this.sum(one.name, -one.count);
    return this.sums.get(name) ?? 0;
  }

  /** The count for the write whose dry run is in progress. */
  add(name: string, count: number): void {
    this.all.push({ name, count, write: this.pending.written });
    this.sum(name, count);
  }

  /** Call when that write is not submitted. */
  forgetRequest(): void {
    const { all, pending } = this;
    for (let one = all.at(-1); one?.write === pending.written; one = all.at(-1)) {
      this.sum(one.name, -one.count);
      all.pop();
    }
  }

  private sum(name: string, count: number): void {
    const sum = (this.sums.get(name) ?? 0) + count;
    if (sum === 0) this.sums.delete(name);
    else this.sums.set(name, sum);
  }
}
