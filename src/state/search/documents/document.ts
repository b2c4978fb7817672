/**
 * Reads values from a document, which is a hash or the canonical text of a JSON value.
 * @module
 */
import type { JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import type { Range } from "../../json/text.ts";
import { isTrue, kindOf, stringOf } from "../../json/values.ts";
import type { Modified } from "../../keyspace/api.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import type { HashView } from "../../keyspace/collections.ts";
import type { IndexDefinition } from "../schema/definition.ts";
import type { Location } from "../schema/schema.ts";

export interface StoredDocument {
  readonly content: HashView | Buffer;
  /** Only for a time series: the terms of its labels, which replace the content. */
  readonly tags?: readonly string[];
  readonly modified: Modified;
  /** The time at which the key or one of its fields expires, in ms since 1970, or 0 for never. */
  readonly expiresAt: number;
}

/** Access to the keys of database 0. Its methods must be called inside a read. */
export interface DocumentReader {
  /** The budget of the current read. */
  readonly budget: Budget;
  /**
   * Calls `use` with a document, which is valid only during the call. It does not count as an
   * access to the key.
   * @returns null if the key does not exist or has another type.
   * @throws StrongroomError if a record is corrupted, or must be fetched from the disk first.
   */
  read<Result>(
    key: Buffer,
    type: IndexDefinition["keyType"],
    use: (document: StoredDocument) => Result,
  ): Result | null;
  /** Announces keys that will be read, so that those on disk are fetched together. */
  prefetch(keys: Iterable<Buffer>): void;
}

/** A named value in a reply. */
export type Attribute = readonly [name: Buffer, value: Buffer | null];

const rootName = Buffer.from("$");
const trueText = Buffer.from("1");
const falseText = Buffer.from("0");

/** Returns a copy, because a document is valid only while it is being read. */
function copyOf(bytes: Buffer, budget: Budget): Buffer {
  budget.pay(price.kept + bytes.length * price.copiedByte);
  budget.hold(bytes.length);
  return Buffer.from(bytes);
}

/** Strings lose their quotes, and Booleans become 1 or 0, as in Redis. */
export function plainValue(text: Buffer, range: Range, budget: Budget): Buffer | null {
  const kind = kindOf(text, range);
  if (kind === "null") return null;
  if (kind === "boolean") return isTrue(text, range) ? trueText : falseText;
  if (kind === "string") budget.pay((range.end - range.start) * price.examinedByte);
  const bytes = kind === "string" ? stringOf(text, range) : text.subarray(range.start, range.end);
  return copyOf(bytes, budget);
}

export function arrayOfMatches(text: Buffer, matches: readonly Range[], budget: Budget): Buffer {
  const length = matches.reduce((sum, { start, end }) => sum + end - start + 1, 1);
  budget.pay(length * price.copiedByte);
  budget.hold(length);
  const array = Buffer.alloc(length, ",");
  let at = 1;
  for (const { start, end } of matches) at += text.copy(array, at, start, end) + 1;
  array.write("[");
  array.write("]", length - 1);
  return array;
}

/**
 * Returns a copy of the first value at a location, or null if there is none.
 * @throws OverBudget
 */
export function valueAt(
  { content }: StoredDocument,
  location: Location,
  budget: Budget,
): Buffer | null {
  if (!Buffer.isBuffer(content)) {
    const value = content.get(location as Buffer);
    return value === null ? null : copyOf(value, budget);
  }
  const matches = select(content, location as JsonPath, budget);
  if (matches.length === 0) return null;
  return plainValue(content, matches[0], budget);
}

/**
 * Returns copies of all fields of a hash, or of a whole JSON document under the name `$`.
 * @param allMatches - If true, a JSON document is enclosed in an array, as in dialect 3.
 * @throws OverBudget
 */
export function allAttributes(
  { content }: StoredDocument,
  budget: Budget,
  allMatches: boolean,
): Attribute[] {
  if (Buffer.isBuffer(content)) {
    const whole = [{ start: 0, end: content.length }];
    return [
      [rootName, allMatches ? arrayOfMatches(content, whole, budget) : copyOf(content, budget)],
    ];
  }
  const attributes: Attribute[] = [];
  content.visit(0, content.length, (names, from, to, values, start, end) => {
    const name = copyOf(names.subarray(from, to), budget);
    attributes.push([name, copyOf(values.subarray(start, end), budget)]);
  });
  return attributes;
}
