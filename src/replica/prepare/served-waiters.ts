/**
 * Finds the clients blocked in BLMOVE that a write may serve. Their destinations must be loaded
 * before the write is proposed. Hazard: thousands of workers may wait for one list, while a push
 * serves only one.
 * @module
 */
import { Queue } from "../../base/queue.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import type { Line } from "../../state/machine/waiting/queue.ts";
import type { Waiter } from "../../state/machine/waiting/waiter.ts";

/** The elements that pending writes may deliver to a line of blocked clients. */
interface Promised {
  readonly writes: Queue<{ readonly write: number; readonly elements: number }>;
  elements: number;
}

export class ServedWaiters {
  private readonly pending: Pending;
  private readonly promised = new WeakMap<Line, Promised>();
  /** The number of the last write that has loaded the destination of a waiter. */
  private readonly loaded = new WeakMap<Waiter, number>();

  constructor(pending: Pending) {
    this.pending = pending;
  }

  /**
   * Calls `load` with each destination that the next write may need, unless a pending write has
   * loaded it.
   * @param elements - The maximum number of elements that the write adds to the list.
   */
  each(line: Line, elements: number, load: (target: Buffer) => void): void {
    const { writes, written } = this.pending;
    // Each pending write may also end a wait.
    let left = this.promise(line, Math.min(elements, line.size + writes)) + writes;
    for (const waiter of line) {
      if (left-- <= 0) return;
      const { spec, parsed } = waiter;
      if (spec.waits.target === undefined) continue;
      const write = this.loaded.get(waiter) ?? written;
      if (write < written && write >= written - writes) continue;
      load(spec.waits.target(parsed));
      this.loaded.set(waiter, written);
    }
  }

  /** @returns the number of elements added by this write and all pending writes. */
  private promise(line: Line, elements: number): number {
    const { writes, written } = this.pending;
    const promised = this.promised.get(line) ?? { writes: new Queue(), elements: 0 };
    this.promised.set(line, promised);
    while ((promised.writes.first?.write ?? written) < written - writes)
      promised.elements -= promised.writes.shift()?.elements ?? 0;
    promised.writes.push({ write: written, elements });
    promised.elements += elements;
    return promised.elements;
  }
}
