/**
 * Limits on key and channel names that are stored in a Map. Hazard: V8 hashes a string of more than
 * 16,383 characters by its length alone, so many long names in one Map take quadratic time. A 512
 * MiB name does not fit into a string at all.
 * @module
 */

/** V8 hashes the whole name up to this length, even with a short prefix. */
export const shortNameBytesMax = 16_000;
/** Maximum number of longer names in one table, such as the subscription table. */
export const longNamesMax = 256;
/** Maximum length of any name in such a table. */
export const longNameBytesMax = 1 << 20;

export const longNamesText =
  `a node accepts at most ${longNamesMax} names longer than ${shortNameBytesMax} bytes, and ` +
  `none longer than ${longNameBytesMax}; nothing has changed, use shorter names`;
