/**
 * Copies a collection that has pages. The copy gets pages of its own, with the same numbers.
 * @module
 */
import { Collection } from "../pages/collection.ts";
import { DroppedPages } from "../pages/reclaim.ts";
import { collectionOffset } from "../pages/root.ts";
import { ResidentPages } from "../resident/page-store.ts";
import type { ResidentSet } from "../resident/resident.ts";

function opened(resident: ResidentSet, id: number): Collection {
  const collection = new Collection(new ResidentPages(resident));
  collection.open(resident.entries.keyspace(id), id);
  return collection;
}

/** Total size of the elements of a collection with pages, in bytes. */
export function contentBytesOf(resident: ResidentSet, id: number): number {
  return opened(resident, id).contentBytes;
}

/**
 * Gives entry `to` its own copy of the pages. Its value must be a copy of the root in entry `from`.
 */
export function copyPages(resident: ResidentSet, from: number, to: number): void {
  const { entries } = resident;
  const { store: source } = opened(resident, from);
  const root = Buffer.from(source.buffer.subarray(source.start, source.start + source.length));
  const target = new ResidentPages(resident);
  target.open(to);
  target.newCollection(target.buffer, target.start + collectionOffset);
  target.select(entries.keyspace(to), target.buffer, target.start + collectionOffset);
  const pages = new DroppedPages(source, entries.keyspace(from), root);
  for (let page = pages.next(); page !== 0; page = pages.next()) {
    source.open(source.read(page));
    target.open(target.create(page, source.length));
    source.buffer.copy(target.buffer, target.start, source.start, source.start + source.length);
  }
}
