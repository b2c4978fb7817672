/**
 * Keeps the indexes and their cursors within `--search-bytes-max`. The thresholds are staggered, so
 * that the cause of a shortage fails first: a new index, then writes that make an index grow, and
 * only then an existing index.
 * @module
 */
import { indexedBytesMin } from "../../state/search/documents/field-values.ts";
import type { LocalIndex } from "./local-index.ts";

/** The fraction of the limit above which a new index is given up, and writes are refused. */
const newIndexShare = 0.8;
const writesShare = 0.9;
/** A smaller index is not regarded as the cause of a shortage. */
const culpritShare = 0.1;
/** The fraction that cursors may use. */
const cursorsShare = 1 - writesShare;
/**
 * Deleted documents leave memory behind that only similar documents can reuse. An index is rebuilt
 * to free it only if this exceeds both a fraction of its size and what a new index would waste.
 */
const unusedShareMax = 1 / 4;
const unusedBytesMin = 16 << 20;

/** The words of one document can take eight times its size, which must fit above `writesShare`. */
const documentShare = (1 - writesShare) / 8;
const documentBytesMax = 8 << 20;

/** How much of one document's text is indexed. */
export function textBytesFor(bytesMax: number): number {
  return Math.max(
    indexedBytesMin,
    Math.min(documentBytesMax, Math.round(bytesMax * documentShare)),
  );
}

type Indexes = readonly LocalIndex[];

const sum = (indexes: Indexes, of: (index: LocalIndex) => number): number =>
  indexes.reduce((total, index) => total + of(index), 0);

export const totalBytes = (indexes: Indexes): number =>
  sum(indexes, ({ bytes, cursors }) => bytes + cursors.bytes);

/** True if writes that add data to an indexed key must be refused. */
export function isNearLimit(indexes: Indexes, bytesMax: number): boolean {
  return sum(indexes, ({ isNew, usedBytes }) => (isNew ? 0 : usedBytes)) > bytesMax * writesShare;
}

export function hasRoomForCursor(indexes: Indexes, bytesMax: number, bytes: number): boolean {
  const forCursors = sum(indexes, ({ cursors }) => cursors.bytes) + bytes;
  return forCursors <= bytesMax * cursorsShare && totalBytes(indexes) + bytes <= bytesMax;
}

/** The index that must be discarded now, or null if all of them fit. */
export function indexToDiscard(indexes: Indexes, bytesMax: number): LocalIndex | null {
  const bytes = sum(indexes, ({ usedBytes }) => usedBytes);
  if (bytes <= bytesMax * newIndexShare) return null;
  const bySize = indexes.filter(({ index }) => index !== null);
  bySize.sort((one, other) => other.bytes - one.bytes);
  const fresh = bySize.find(({ isNew }) => isNew);
  if (fresh !== undefined || bytes <= bytesMax) return fresh ?? null;
  // After a restart no index is new, but one that never fitted must not displace an older one.
  const building = bySize.filter(
    (local) => !local.isBuilt && local.bytes > bytesMax * culpritShare,
  );
  return building.sort((one, other) => other.version - one.version)[0] ?? bySize[0];
}

const unusedIn = ({ bytes, usedBytes }: LocalIndex): number => bytes - usedBytes;

/** An index whose rebuild would free much memory that is needed, or null if there is none. */
export function indexToCompact(indexes: Indexes, bytesMax: number): LocalIndex | null {
  const allocated = sum(indexes, ({ bytes }) => bytes);
  if (allocated <= bytesMax) return null;
  // Hazard: the unused memory of many small indexes adds up.
  if (allocated > bytesMax * (1 + unusedShareMax) + unusedBytesMin)
    return indexes.reduce((one, other) => (unusedIn(other) > unusedIn(one) ? other : one));
  return (
    indexes.find(({ bytes, usedBytes, isBuilt }) => {
      return isBuilt && bytes - usedBytes > Math.max(bytes * unusedShareMax, unusedBytesMin);
    }) ?? null
  );
}
