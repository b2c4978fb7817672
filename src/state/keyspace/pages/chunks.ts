/**
 * The form of a long string: a tree of chunks. The prefix of a chunk is its offset in the string, a
 * multiple of `chunkBytes`. A chunk may be short or absent, and then stands for zeros. The string
 * ends with its last chunk. See docs/decisions/0116-long-strings.md.
 * @module
 */

/**
 * Longer strings are stored in chunks. The form depends only on the length, so all replicas agree
 * on it.
 */
export const shortStringBytesMax = 64 * 1024;

/** With the entry's own bytes, a chunk fills a slot of 32 KiB. */
export const chunkBytes = 32 * 1024 - 64;

/** The offset of the chunk that holds the byte at `offset`. */
export const chunkAt = (offset: number): number => offset - (offset % chunkBytes);
