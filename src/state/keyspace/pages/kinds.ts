/**
 * The kinds of trees. Compact ones stay in a single page: they belong to the encodings that Redis
 * calls listpack and intset.
 * @module
 */
import { hashed, keyed, single, valued } from "./page/layout.ts";

export const treeKind = {
  list: valued,
  /** Members with values, ordered by the members' hashes. Also the first tree of a sorted set. */
  hash: keyed | valued | hashed,
  /** A hash in insertion order. */
  compactHash: keyed | valued | hashed | single,
  /** Members ordered by their hashes. */
  set: keyed | hashed,
  /** Members in insertion order. */
  listedSet: keyed | hashed | single,
  /** Members ordered by a number: a set of integers, or a sorted set that fits in one page. */
  compactSet: keyed | single,
  /** Members ordered by score: the second tree of a sorted set. */
  scores: keyed,
  /** Records with values, ordered by section and key. */
  stream: keyed | valued,
  /** The chunks of a long string, ordered by offset. */
  chunks: keyed | valued,
} as const;
