/**
 * The patterns of BY and GET. An element replaces the first star: `weight_*` refers to a string,
 * and `object_*->price` a field of a hash. `#` is the element itself.
 * @module
 */

import type { CommandContext } from "../../command.ts";
import { withoutHits } from "../../counted.ts";

export interface Pattern {
  /** True for `#`. */
  readonly isElement: boolean;
  /** Parts of the key's name around the element. */
  readonly before: Buffer;
  readonly after: Buffer;
  /** Null if the key is a string. */
  readonly field: Buffer | null;
}

const none = Buffer.alloc(0);
const itself: Pattern = { isElement: true, before: none, after: none, field: null };

/**
 * Null for a pattern without a star, which refers to no key. A zero byte ends the search, as in C.
 */
export function parsePattern(text: Buffer): Pattern | null {
  const zero = text.indexOf(0);
  const end = zero < 0 ? text.length : zero;
  if (end === 1 && text[0] === 0x23) return itself;
  const star = text.indexOf("*");
  if (star < 0 || star >= end) return null;
  const arrow = text.indexOf("->", star + 1);
  const hasField = arrow >= 0 && arrow + 2 < end;
  return {
    isElement: false,
    before: text.subarray(0, star),
    after: text.subarray(star + 1, hasField ? arrow : text.length),
    field: hasField ? text.subarray(arrow + 2) : null,
  };
}

/** The value for an element; null if the key or field is absent or has another type. */
export function patternValue(
  { db, keyspace }: CommandContext,
  pattern: Pattern,
  element: Buffer,
): Buffer | null {
  const { isElement, before, after, field } = pattern;
  if (isElement) return element;
  const key = Buffer.concat([before, element, after]);
  if (db.typeOf(key) !== (field === null ? "string" : "hash")) return null;
  return withoutHits(keyspace, () =>
    field === null ? db.getString(key) : db.hash(key).get(field),
  );
}
