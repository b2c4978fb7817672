/**
 * Arranges key names as a tree of their prefixes.
 * @module
 */
import type { Bytes } from "./bytes.ts";

export interface TreeRow {
  readonly kind: "folder" | "key" | "more";
  /** The name of a key, or the prefix of a folder including its colon. */
  readonly path: Bytes;
  /** The part of `path` after the parent folder. */
  readonly label: Bytes;
  readonly depth: number;
  /** The number of keys in a folder, or the number of rows that `more` represents. */
  readonly count: number;
  readonly isOpen: boolean;
}

/** Number of rows that a folder shows initially, and that each click on "more" adds. */
export const rowsPerStep = 100;
const depthMax = 12;

/**
 * The visible rows. A folder that is alone in its parent is open unless `shown` closes it. Below
 * the top level, a folder with a single key is replaced by that key.
 * @param names - Sorted.
 * @param shown - The number of visible rows by prefix, or 0 if closed. "" is the top level.
 */
export function treeRows(
  names: readonly Bytes[],
  shown: ReadonlyMap<Bytes, number>,
  isFlat: boolean,
  prefix = "",
  depth = 0,
): TreeRow[] {
  const isLast = isFlat || depth === depthMax;
  const folders = new Map<Bytes, Bytes[]>();
  const keys: Bytes[] = [];
  for (const name of names) {
    const path = isLast ? "" : name.slice(0, name.indexOf(":", prefix.length) + 1);
    if (path === "") keys.push(name);
    else if (folders.get(path)?.push(name) === undefined) folders.set(path, [name]);
  }
  const row = (kind: TreeRow["kind"], path: Bytes, count = 0, isOpen = false): TreeRow => {
    return { kind, path, label: path.slice(prefix.length), depth, count, isOpen };
  };
  const children = [...folders, ...keys.map((name) => [name, null] as const)];
  const rowsMax = shown.get(prefix) || rowsPerStep;
  const rows = children.slice(0, rowsMax).flatMap(([path, inside]) => {
    if (inside === null) return [row("key", path)];
    if (inside.length === 1 && depth > 0) return [row("key", inside[0])];
    const isOpen = shown.has(path) ? shown.get(path) !== 0 : children.length === 1;
    const below = isOpen ? treeRows(inside, shown, isFlat, path, depth + 1) : [];
    return [row("folder", path, inside.length, isOpen), ...below];
  });
  if (children.length > rowsMax) rows.push(row("more", prefix, children.length - rowsMax));
  return rows;
}

const collator = new Intl.Collator("en", { numeric: true });

/** Sorts `user:2` before `user:10`. */
export const sortedNames = (names: Iterable<Bytes>): Bytes[] => [...names].sort(collator.compare);
