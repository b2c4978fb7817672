/**
 * Bulk operations on entries of the resident set, implemented by the native addon. Null without the
 * addon, in which case the resident set handles the entries one by one.
 * @module
 */
import { type EntriesNative, loadNative } from "./native.ts";

export const nativeEntries: EntriesNative | null = loadNative();
