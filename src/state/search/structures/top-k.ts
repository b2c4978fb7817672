/**
 * Selects the first k items of a sequence in sorted order, with memory for only 2k items. Whenever
 * the buffer is full, it is sorted and cut back, and its last item becomes the threshold that later
 * items have to beat.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";

/** Returns a negative number if `one` comes first, as for `Array.sort`. */
export type Comparator<T> = (one: T, other: T) => number;

/** The cost of calling a comparator. */
const comparisonUnits = 2 * price.comparison;
const bufferMin = 64;

export class TopK<T> {
  private readonly k: number;
  private readonly compare: Comparator<T>;
  private readonly items: T[] = [];
  private threshold: T | undefined;

  /** @param k - May be Infinity. */
  constructor(k: number, compare: Comparator<T>, budget: Budget) {
    this.k = k;
    this.compare = (one, other) => {
      budget.pay(comparisonUnits);
      return compare(one, other);
    };
  }

  /** Equal items keep their insertion order. @throws OverBudget */
  add(item: T): void {
    if (this.k === 0) return;
    if (this.threshold !== undefined && this.compare(item, this.threshold) >= 0) return;
    if (this.items.push(item) >= 2 * this.k + bufferMin) this.threshold = this.sorted().at(-1);
  }

  /** @throws OverBudget */
  sorted(): T[] {
    const { items } = this;
    items.sort(this.compare);
    items.length = Math.min(items.length, this.k);
    return items;
  }
}
