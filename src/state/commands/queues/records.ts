/**
 * Reads ranges of a record tree. Queues and their catalog are such trees in the internal database.
 * @module
 */
import type { StreamView } from "../../keyspace/collections.ts";

export const noBytes = Buffer.alloc(0);
export const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");

interface TreeRecord {
  readonly key: Buffer;
  readonly value: Buffer;
}

/**
 * Copies of the first `countMax` records of a section whose keys lie in [from, to).
 * @param to - Null means up to the end of the section.
 * @param skipped - Number of records at the start of the range to skip.
 */
export function recordsIn(
  tree: StreamView,
  section: number,
  from: Buffer,
  to: Buffer | null,
  countMax: number,
  skipped = 0,
): TreeRecord[] {
  const found: TreeRecord[] = [];
  const first = tree.countBelow(section, from) + skipped;
  const end = to === null ? tree.countBelow(section + 1, noBytes) : tree.countBelow(section, to);
  const count = Math.min(countMax, end - first);
  if (count > 0)
    tree.visit(first, count, (keys, keyStart, keyEnd, values, start, valueEnd) => {
      const value = start === valueEnd ? noBytes : Buffer.from(values.subarray(start, valueEnd));
      found.push({ key: Buffer.from(keys.subarray(keyStart, keyEnd)), value });
    });
  return found;
}

/** Like `recordsIn`, for the keys that begin with `name` and a zero byte, from `rest` on. */
export function recordsOf(
  tree: StreamView,
  section: number,
  name: string,
  countMax: number,
  rest = "",
  skipped = 0,
): TreeRecord[] {
  const from = latin1(`${name}\0${rest}`);
  return recordsIn(tree, section, from, latin1(`${name}\x01`), countMax, skipped);
}
