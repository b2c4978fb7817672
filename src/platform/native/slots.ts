/**
 * Bulk operations on the record index, implemented by the native addon. Null without the addon, in
 * which case the index handles the records one by one, with the same result.
 * @module
 */
import {
  type CachePrefetchSlots,
  type ClassifyRecords,
  type IndexRecords,
  loadNative,
  type RelocateRecords,
} from "./native.ts";

export type { ClassifyRecords, IndexRecords, RelocateRecords } from "./native.ts";

export const nativeIndexRecords: IndexRecords | null = loadNative()?.indexRecords ?? null;
export const nativeCachePrefetchSlots: CachePrefetchSlots | null =
  loadNative()?.cachePrefetchSlots ?? null;
export const nativeClassifyRecords: ClassifyRecords | null = loadNative()?.classifyRecords ?? null;
export const nativeRelocateRecords: RelocateRecords | null = loadNative()?.relocateRecords ?? null;
