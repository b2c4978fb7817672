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

/**
 * Work that copies the names of many keys ends its step at this size. Hazard: a name may be as long
 * as a value, so a limit on their number does not bound memory. A script's SCAN depends on it.
 */
export const stepNamesBytes = 4 << 20;

export const longNamesText =
  `a node accepts at most ${longNamesMax} names longer than ${shortNameBytesMax} bytes, and ` +
  `none longer than ${longNameBytesMax}; nothing has changed, use shorter names`;

/**
 * The first `bytesMax` characters of latin1 text, to be kept after a request. Hazard: in V8, a
 * slice or a match keeps the whole string in memory, so this makes a copy.
 */
export const copyOfBeginning = (text: string, bytesMax: number): string =>
  Buffer.from(text.slice(0, bytesMax), "latin1").toString("latin1");
