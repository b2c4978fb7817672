/**
 * Reads a value of a document as RETURN, LOAD and the FILTER of an index see it.
 * @module
 */
import type { JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import { Children, type Range } from "../../json/text.ts";
import { isTrue, kindOf, numberOf } from "../../json/values.ts";
import { type Budget, jsonPrice } from "../../keyspace/budget.ts";
import { type Field, hasFlag, type Location } from "../schema/schema.ts";
import { formatNumber, parseNumber } from "../text/numbers.ts";
import { arrayOfMatches, plainValue, type StoredDocument, valueAt } from "./document.ts";

export interface Loaded {
  /** What expressions and SORTBY use. A JSON Boolean is 1 or 0. */
  readonly value: Buffer | number | null;
  /** The text of the value. */
  readonly text: Buffer | null;
  /** True if the text is the JSON array of all matches, of which `value` is the first. */
  readonly isArray: boolean;
}

interface Source {
  readonly location: Location;
  readonly field: Field | undefined;
  /** True in dialects 3 and 4. */
  readonly allMatches: boolean;
}

/** Longer text is not a number. */
const numberBytesMax = 512;

function jsonValue(content: Buffer, range: Range, budget: Budget): Loaded {
  const kind = kindOf(content, range);
  const text = plainValue(content, range, budget);
  if (kind === "boolean") return { value: Number(isTrue(content, range)), text, isArray: false };
  const isNumber = kind === "number" || kind === "integer";
  return { value: isNumber ? numberOf(content, range) : text, text, isArray: false };
}

/** As in Redis, a single SORTABLE value is not wrapped, and an empty array is missing. */
function allJsonValues(
  content: Buffer,
  matches: readonly Range[],
  { field }: Source,
  budget: Budget,
): Loaded | null {
  const [match] = matches;
  const kind = kindOf(content, match);
  const isSingle = matches.length === 1 && kind !== "array" && kind !== "null";
  if (isSingle && field !== undefined && hasFlag(field, "SORTABLE")) {
    if (kind !== "boolean") return jsonValue(content, match, budget);
    const text = Buffer.from(String(isTrue(content, match)));
    return { value: text, text, isArray: false };
  }
  const elements = kind === "array" ? new Children(content, match.start, budget) : null;
  if (elements?.next() === false) return null;
  const { value } = jsonValue(content, elements ?? match, budget);
  return { value, text: arrayOfMatches(content, matches, budget), isArray: true };
}

/** @returns copies, or null if the value is missing. @throws OverBudget */
export function loadValue(document: StoredDocument, source: Source, budget: Budget): Loaded | null {
  const { content } = document;
  if (Buffer.isBuffer(content)) {
    const matches = select(content, source.location as JsonPath, budget);
    if (matches.length === 0) return null;
    if (source.allMatches) return allJsonValues(content, matches, source, budget);
    return jsonValue(content, matches[0], budget);
  }
  const text = valueAt(document, source.location, budget);
  if (text === null) return null;
  const isNumber = source.field?.type === "NUMERIC";
  const value = isNumber ? parseNumber(text.toString("latin1", 0, numberBytesMax)) : text;
  return { value, text, isArray: false };
}

/** The text for RETURN. A number has Redis's form, as "1" for "1.0", unless that loses digits. */
export function returnedText({ value, text, isArray }: Loaded, budget: Budget): Buffer | null {
  if (isArray || typeof value !== "number" || Math.abs(value) >= 2 ** 53) return text;
  budget.pay(jsonPrice.conversion);
  const short = formatNumber(value);
  return Number(short) === value ? Buffer.from(short) : text;
}
