/**
 * SSCAN, HSCAN and ZSCAN. A cursor is a position in the order of hashes, so it stays valid whatever
 * is added or removed. An element that exists during a whole iteration is returned at least once,
 * because elements with equal hashes are never split between two calls.
 * @module
 */
import type { Collection } from "./collection.ts";
import type { Element } from "./page/element.ts";

/** Cursors range from 0 to this value. A larger cursor is past the last element. */
export const cursorMax = 0xffff_ffff;

/**
 * Visits at least `count` elements starting at a cursor, or fewer at the end. A collection in a
 * single page is visited as a whole, as Redis does with its compact encodings.
 * @returns the next cursor; 0 if the iteration is complete.
 */
export function scan(
  collection: Collection,
  cursor: number,
  count: number,
  visit: (element: Element) => void,
): number {
  const { tree } = collection;
  if (collection.isSinglePage) {
    tree.walk(0, tree.count, visit);
    return 0;
  }
  if (cursor > cursorMax) return 0;
  // Prefixes are signed.
  tree.find(cursor - 0x8000_0000, Buffer.alloc(0), 0, 0);
  let visited = 0;
  let last = 0;
  let next = 0;
  tree.walk(tree.position, tree.count, (element) => {
    const { prefix } = element;
    if (visited >= count && prefix !== last) {
      next = prefix + 0x8000_0000;
      return false;
    }
    visited++;
    last = prefix;
    visit(element);
    return true;
  });
  return next;
}
