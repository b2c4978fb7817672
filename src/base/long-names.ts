/**
 * Limits for names of keys and channels in a Map. Hazard: V8 hashes only the length of a text above
 * 16,383 characters, so many long names in one Map take quadratic time. A name of 512 MiB does not
 * fit into a text at all.
 * @module
 */

/** V8 hashes all of a name up to this length, even with a short text before it. */
export const shortNameBytesMax = 16_000;
/** A table of the node, such as that of the subscriptions, takes so many longer names. */
export const longNamesMax = 256;
/** It takes no name above this length. */
export const longNameBytesMax = 1 << 20;

export const longNamesText =
  `a node takes ${longNamesMax} names above ${shortNameBytesMax} bytes, and none above ` +
  `${longNameBytesMax}; nothing has changed, use shorter names`;
