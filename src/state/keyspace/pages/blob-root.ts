// Permanent format of the value in a blob's record. Integers are big-endian.
//
//   short:  0 u8                     | kind u8 | body length u32 | head length u16 | head | body
//   long:   the root of a tree (37)  | kind u8 | body length u32 | head length u16 | head
//
// docs/formats/collections.md describes it.
/**
 * A blob is the stored form of the value types that consist of a few parameters and counters, the
 * *head*, and an array of bytes that is changed in place, the *body*. A long body is a tree of
 * chunks, whose prefixes are their offsets. Each chunk has its full size, and an absent one holds
 * zeros. See docs/design/value-types.md#blobs.
 * @module
 */
import { treesForm } from "./page/layout.ts";
import { secondTreeOffset } from "./root.ts";

/**
 * Including the entry's overhead, a chunk fills a 2 KiB slot. A body of up to this size is in the
 * key's own record. The form depends only on the length, so all replicas agree on it.
 */
export const blobChunkBytes = 2048 - 64;
/** What a changed chunk counts towards the limit on changed bytes, with its share of a leaf. */
export const blobChunkCost = 2048 + 64;
/** The prefix of a chunk is a signed 32-bit number. */
export const blobBytesMax = 2 ** 31 - 2048;

export const bodyLengthOffset = 1;
export const headLengthOffset = 5;
export const headOffset = 7;

/** The offset of the kind in a value that begins with this byte. */
export const kindOffsetOf = (form: number): number => (form === treesForm ? secondTreeOffset : 1);

/** The offset of the chunk that holds the byte at `offset`. */
export const blobChunkAt = (offset: number): number => offset - (offset % blobChunkBytes);

/** The number of chunks that a range of this length can touch. */
export const blobChunksIn = (bytes: number): number => Math.ceil(bytes / blobChunkBytes) + 1;
