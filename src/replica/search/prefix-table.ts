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

/** The number of leading bytes that the key has in common with the prefix. */
function commonLength(buffer: Buffer, start: number, end: number, prefix: Buffer): number {
  const limit = Math.min(end - start, prefix.length);
  let length = 0;
  while (length < limit && buffer[start + length] === prefix[length]) length++;
  return length;
}

function sortsBefore(buffer: Buffer, start: number, end: number, prefix: Buffer): boolean {
  const length = commonLength(buffer, start, end, prefix);
  if (length === prefix.length) return false;
  return start + length === end || buffer[start + length] < prefix[length];
}

export class PrefixTable<T> {
  /** Sorted by prefix. */
  private readonly rows: Row<T>[] = [];

  /** @param prefixesOf - Returns strings with one character per byte. */
  constructor(owners: Iterable<T>, prefixesOf: (owner: T) => readonly string[]) {
    const byPrefix = new Map<string, Set<T>>();
    for (const owner of owners)
      for (const prefix of prefixesOf(owner))
        byPrefix.set(prefix, (byPrefix.get(prefix) ?? new Set<T>()).add(owner));
    for (const text of [...byPrefix.keys()].sort()) {
      const prefix = Buffer.from(text, "latin1");
      const parent = this.longestMatch(prefix, 0, prefix.length);
      const inherited: readonly T[] = parent?.owners ?? none;
      const added = [...(byPrefix.get(text) ?? none)].filter((each) => !inherited.includes(each));
      const all = added.length === 0 ? inherited : inherited.concat(added);
      this.rows.push({ prefix, parent, owners: all });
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
    for (let high = rows.length; low < high;) {
      const middle = (low + high) >> 1;
      if (sortsBefore(buffer, start, end, rows[middle].prefix)) high = middle;
      else low = middle + 1;
    }
    if (low === 0) return null;
    let row: Row<T> | null = rows[low - 1];
    const length = commonLength(buffer, start, end, row.prefix);
    while (row !== null && row.prefix.length > length) row = row.parent;
    return row;
  }
}
