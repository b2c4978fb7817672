/**
 * Finds the indexes that cover a key. It runs for every write, so it takes logarithmic time in the
 * number of prefixes, and allocates nothing.
 * @module
 */

interface Row<T> {
  readonly prefix: Buffer;
  /** The longest other prefix with which this one starts. */
  readonly parent: Row<T> | null;
  /** The owners of this prefix and of all its ancestors. */
  readonly owners: readonly T[];
}

const none: readonly never[] = [];

/** Returns 0 if the key starts with the prefix, and a negative number if it sorts before it. */
function compare(buffer: Buffer, start: number, end: number, prefix: Buffer): number {
  for (let n = 0; n < prefix.length; n++) {
    const difference = start + n === end ? -1 : buffer[start + n] - prefix[n];
    if (difference !== 0) return difference;
  }
  return 0;
}

export class PrefixTable<T> {
  /** Sorted by prefix. */
  private readonly rows: Row<T>[] = [];

  /** @param prefixesOf - Returns strings with one character per byte. */
  constructor(owners: Iterable<T>, prefixesOf: (owner: T) => readonly string[]) {
    const byPrefix = new Map<string, T[]>();
    for (const owner of owners)
      for (const prefix of prefixesOf(owner))
        byPrefix.set(prefix, [...(byPrefix.get(prefix) ?? []), owner]);
    for (const text of [...byPrefix.keys()].sort()) {
      const prefix = Buffer.from(text, "latin1");
      const parent = this.longestMatch(prefix, 0, prefix.length);
      const all = new Set([...(parent?.owners ?? []), ...(byPrefix.get(text) ?? [])]);
      this.rows.push({ prefix, parent, owners: [...all] });
    }
  }

  /** The owners of all prefixes of the key `buffer[start, end)`, each of them once. */
  find(buffer: Buffer, start: number, end: number): readonly T[] {
    return this.longestMatch(buffer, start, end)?.owners ?? none;
  }

  /** Every prefix of a key is the last row that does not sort after the key, or its ancestor. */
  private longestMatch(buffer: Buffer, start: number, end: number): Row<T> | null {
    const { rows } = this;
    let low = 0;
    for (let high = rows.length; low < high; ) {
      const middle = (low + high) >> 1;
      if (compare(buffer, start, end, rows[middle].prefix) < 0) high = middle;
      else low = middle + 1;
    }
    let row = low === 0 ? null : rows[low - 1];
    while (row !== null && compare(buffer, start, end, row.prefix) !== 0) row = row.parent;
    return row;
  }
}
