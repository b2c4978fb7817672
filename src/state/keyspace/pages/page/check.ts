/**
 * Checks the structure of a page or root that was read from the store. Records are authenticated,
 * so a malformed one comes from a bug, not from an attacker. The check makes sure that no search
 * leaves the page. `Path` checks that the pages fit together.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import { treeBytes, treesMax, treesOffset } from "../root.ts";
import {
  capacityOffset,
  countOffset,
  elementEnd,
  hashed,
  headerBytes,
  heapOffsetAt,
  keyed,
  levelMax,
  levelOffset,
  overflow,
  single,
  slotBytesOf,
  treesForm,
  valued,
} from "./layout.ts";

/** @throws StrongroomError unless buffer[start, end) is a page, an overflow page or a root. */
export function checkPage(buffer: Buffer, start: number, end: number): void {
  const kind = buffer[start];
  if (end - start < 1) throw new StrongroomError("FORMAT_TRUNCATED", "a page is empty");
  if (kind === overflow) return;
  if (kind === treesForm) checkTrees(end - start);
  else checkSlots(buffer, start, end);
}

function checkTrees(length: number): void {
  const trees = (length - treesOffset) / treeBytes;
  if (trees !== 1 && trees !== treesMax)
    throw new StrongroomError("FORMAT_RANGE", "the root of a collection has the wrong size");
}

function checkSlots(buffer: Buffer, start: number, end: number): void {
  if (end - start < headerBytes)
    throw new StrongroomError("FORMAT_TRUNCATED", "a page is shorter than its header");
  const kind = buffer[start];
  const level = buffer[start + levelOffset];
  const isKnown = (kind & ~(keyed | valued | hashed | single)) === 0;
  const isUsed = (kind & (keyed | valued)) !== 0;
  const isKeyed = (kind & keyed) !== 0 || (kind & (hashed | single)) === 0;
  if (!isKnown || !isUsed || !isKeyed) throw new StrongroomError("FORMAT_VERSION", "kind of page");
  const view = new DataView(buffer.buffer, buffer.byteOffset + start, end - start);
  const count = view.getUint16(countOffset);
  const capacity = view.getUint16(capacityOffset);
  const slotBytes = slotBytesOf(kind, level);
  const heap = headerBytes + capacity * slotBytes;
  const isLevel = level <= (kind & single ? 0 : levelMax);
  if (count > capacity || heap > end - start || !isLevel || (level > 0 && count === 0))
    throw new StrongroomError("FORMAT_RANGE", "the header of a page is malformed");
  for (let slot = 0; slot < count; slot++) {
    const at = start + heap + heapOffsetAt(view, headerBytes + slot * slotBytes, kind);
    if (at >= end || elementEnd(buffer, at, kind, level) > end)
      throw new StrongroomError("FORMAT_TRUNCATED", "an element exceeds its page");
  }
}
