/**
 * Counts the bytes of pages that the changes of one log entry make dirty. The count decides when an
 * entry has changed too much, so it must be the same on every replica. It therefore follows from
 * elements alone, never from the pages that a replica has.
 * @module
 */
import { contentBytesOffset, elementsOffset, treeBytes, treesOffset } from "../pages/root.ts";
import type { EntryTable } from "../resident/entries.ts";
import { hasPages, type ResidentSet } from "../resident/resident.ts";

/** A change at any place makes a leaf and an inner page dirty. */
export const scatteredBytes = 3072;
/** A change next to the previous one shares its pages. */
const adjacentBytes = 32;
/** The slot and the lengths of an element. */
const elementBytes = 8;
/** Pages that have just been split are half full. */
const slack = 2;

/**
 * The most bytes that changes of existing elements can make dirty: those of all pages.
 * @param root - Entry of a key. The result is 0 unless it is a collection with pages.
 */
export function allPagesBytes(entries: EntryTable, root: number): number {
  if (!hasPages(entries, root)) return 0;
  const buffer = entries.buffer(root);
  const start = entries.valueAt(root);
  const end = start + entries.valueLength(root);
  let bytes = buffer.readUIntBE(start + contentBytesOffset, 6);
  for (let at = start + treesOffset; at < end; at += treeBytes)
    bytes += elementBytes * buffer.readUInt32BE(at + elementsOffset);
  return slack * bytes;
}

export class ChangedPages {
  private readonly resident: ResidentSet;
  /** The log entry to which `counted` belongs. */
  private index = 0;
  /** Bytes by the entry of a root. A changed root keeps its entry until it is flushed. */
  private readonly counted = new Map<number, number>();

  constructor(resident: ResidentSet) {
    this.resident = resident;
  }

  /**
   * Counts the change of one element in a collection with pages.
   * @param isAdjacent - The change is at an end of a list, or in a stream.
   */
  count(root: number, isAdjacent: boolean): void {
    const { resident, counted } = this;
    if (this.index !== resident.index) counted.clear();
    this.index = resident.index;
    const before = counted.get(root) ?? 0;
    let bytes = adjacentBytes;
    if (before === 0) bytes = scatteredBytes;
    else if (!isAdjacent)
      bytes = Math.min(scatteredBytes, allPagesBytes(resident.entries, root) - before);
    if (bytes <= 0) return;
    counted.set(root, before + bytes);
    resident.entryBytes += bytes;
  }
}
