/**
 * Finds a short list that still fails, as delta debugging does (Zeller, Hildebrandt 2002).
 * @module
 */

/**
 * Removes halves of a list, then smaller parts, and finally single items, as long as the rest
 * fails.
 * @param failing - Returns the part of the list that is enough to fail, null if it does not fail.
 */
export async function shrink<T>(
  items: readonly T[],
  failing: (items: readonly T[]) => Promise<readonly T[] | null>,
): Promise<readonly T[]> {
  let kept = items;
  let size = Math.ceil(items.length / 2);
  while (size > 0) {
    const before = kept.length;
    for (let at = 0; at < kept.length;) {
      const enough = await failing([...kept.slice(0, at), ...kept.slice(at + size)]);
      if (enough === null) at += size;
      else kept = enough;
    }
    // Without an item, another one may become unnecessary.
    if (size > 1) size = Math.ceil(size / 2);
    else if (kept.length === before) size = 0;
  }
  return kept;
}
