/**
 * The form of a long string: a tree of chunks. The prefix of a chunk is its offset in the string, a
 * multiple of `chunkBytes`. A chunk may be short or absent, in which case the missing bytes are
 * zeros. The string ends with its last chunk. See docs/design/value-types.md#collections.
 * @module
 */

/**
 * Longer strings are stored in chunks. The representation depends only on the length, so all
 * replicas agree on it.
 */
export const shortStringBytesMax = 64 * 1024;

/** Including the entry's overhead, a chunk fills a 32 KiB slot. */
export const chunkBytes = 32 * 1024 - 64;

/** The offset of the chunk that holds the byte at `offset`. */
export const chunkAt = (offset: number): number => offset - (offset % chunkBytes);
