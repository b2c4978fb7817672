/**
 * The state of an open tree, which insertions, splits and merges share, and the interface of the
 * collection that it belongs to.
 * @module
 */
import type { PageEditor } from "../page/editor.ts";
import { Element } from "../page/element.ts";
import type { ElementObserver, PageStore } from "../ports.ts";
import { Path } from "./path.ts";

/** Manages the root record and allocates page numbers. */
export interface TreeOwner {
  readonly store: PageStore;
  readonly editor: PageEditor;
  /** Entry of the root record. */
  readonly root: number;
  /** True if the root contains the collection's only page. */
  readonly isSinglePage: boolean;
  observerOf(tree: TreeState): ElementObserver | undefined;
  /** Counts the bytes of keys and values that were added, or removed if negative. */
  addContentBytes(bytes: number): void;
  /** Allocates a new page number. */
  takePage(): number;
  /** Writes a long key, value or separator to a page of its own. @returns its number. */
  writeOverflow(buffer: Buffer, start: number, end: number): number;
  /** Moves a single page that has grown too large out of the root and into separate pages. */
  moveToPages(): void;
  /** Writes the state of a tree to the root. Must be called after every change. */
  save(tree: TreeState): void;
}

export class TreeState {
  readonly collection: TreeOwner;
  /** See kinds.ts. */
  kind = 0;
  /** Number of elements. */
  count = 0;
  /** Number of the top page, or 0 if the tree has no pages of its own. */
  top = 0;
  /** The path to the element that was found last. */
  readonly path: Path;
  /** The element that is being written. */
  wanted: Element;

  constructor(collection: TreeOwner) {
    this.collection = collection;
    this.path = new Path(collection.store);
    this.wanted = new Element(collection.store);
  }
}
