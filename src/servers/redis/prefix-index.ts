/**
 * Finds which of many prefixes match a key. Hazard: this runs for every write, so its time must not
 * grow with the number of prefixes.
 * @module
 */

export class PrefixIndex {
  private readonly sorted: string[];
  /**
   * For each prefix, the position of the longest other prefix that it starts with, or -1 if there
   * is none.
   */
  private readonly parents: number[] = [];

  constructor(prefixes: Iterable<string>) {
    this.sorted = [...prefixes].sort();
    for (const [n, prefix] of this.sorted.entries()) this.parents.push(this.longest(n - 1, prefix));
  }

  /** The prefixes that the key starts with, longest first. */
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
