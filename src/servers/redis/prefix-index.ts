/**
 * Finds the prefixes of a key among many. Hazard: each write asks, so the time must not grow with
 * the number of prefixes.
 * @module
 */

export class PrefixIndex {
  private readonly sorted: string[];
  /** For each prefix, the position of the longest other one with which it begins; -1: none. */
  private readonly parents: number[] = [];

  constructor(prefixes: Iterable<string>) {
    this.sorted = [...prefixes].sort();
    for (const [n, prefix] of this.sorted.entries()) this.parents.push(this.longest(n - 1, prefix));
  }

  /** The prefixes with which the key begins, the longest first. */
  *of(key: string): Iterable<string> {
    const { sorted, parents } = this;
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sorted[middle] <= key) low = middle + 1;
      else high = middle;
    }
    for (let at = this.longest(low - 1, key); at >= 0; at = parents[at]) yield sorted[at];
  }

  /** @param before - Position of the last prefix that does not sort after the text. */
  private longest(before: number, text: string): number {
    let at = before;
    while (at >= 0 && !text.startsWith(this.sorted[at])) at = this.parents[at];
    return at;
  }
}
