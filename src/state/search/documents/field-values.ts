/**
 * Reads the values of one field from a document, and checks them against the field's type. A hash
 * has at most one value per field. A JSON path may match several values, and arrays of them.
 * @module
 */
import type { JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import type { Range } from "../../json/text.ts";
import { elementsOf, kindOf, numbersInto, stringOf } from "../../json/values.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import type { HashView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { VectorOptions } from "../schema/definition.ts";
import type { Field } from "../schema/schema.ts";
import { quote } from "../text/scanner.ts";
import { normalize } from "../vectors/distance.ts";
import { blobBytesOf, decodeVector, isFiniteVector, roundVector } from "../vectors/encoding.ts";
import type { StoredDocument } from "./document.ts";
import { Room } from "./room.ts";

/** The room for a document's numbers and vectors, and the least for its text. */
export const indexedBytesMin = 1 << 20;
/** A text is cut at most this far before its limit, to keep its last word or tag whole. */
const backtrackMax = 1024;

/** The cost of parsing one byte of a JSON number, and of converting one element of a vector. */
const numberByteUnits = 2;
const elementUnits = 2;

/** Explains why a document cannot be indexed. The message contains none of its data. */
export function invalidValue({ name }: Field, expected: string): CommandError {
  return new CommandError(`The field ${quote(name)} must hold ${expected}`);
}

/** The beginning of a value that is too long. Half a word, tag or number could match wrongly. */
function beginningOf(value: Buffer, bytesMax: number, { type, separator }: Field): string | null {
  if (type === "TAG") {
    const end = separator ? value.lastIndexOf(separator, bytesMax, "latin1") : -1;
    return end > 0 ? value.toString("latin1", 0, end) : null;
  }
  if (type !== "TEXT") return null;
  let end = value.lastIndexOf(" ", bytesMax);
  if (end < Math.max(0, bytesMax - backtrackMax))
    for (end = bytesMax; end > 0 && (value[end] & 0xc0) === 0x80;) end--;
  return end > 0 ? value.toString("latin1", 0, end) : null;
}

function jsonMatches(text: Buffer, field: Field, budget: Budget): Range[] {
  const matches = select(text, field.location as JsonPath, budget);
  return matches.filter((match) => kindOf(text, match) !== "null");
}

/** True for a JSON document in which the field's path matches any value, even null. */
export function hasMatch({ content }: StoredDocument, field: Field, budget: Budget): boolean {
  return Buffer.isBuffer(content) && select(content, field.location as JsonPath, budget).length > 0;
}

/** The JSON types that each type of field accepts. */
const acceptedKinds: Readonly<Record<string, readonly string[]>> = {
  TEXT: ["string"],
  TAG: ["string", "boolean"],
  NUMERIC: ["integer", "number"],
  GEO: ["string"],
};

interface Texts {
  readonly texts: string[];
  /** False if the first JSON match has another type, such as an array of strings. */
  readonly isString: boolean;
}

/** Yields the JSON values of a field. @throws CommandError if one has the wrong type. */
function* jsonValues(content: Buffer, matches: readonly Range[], field: Field, budget: Budget) {
  const accepted = acceptedKinds[field.type];
  for (const match of matches) {
    const isArray = kindOf(content, match) === "array";
    for (const range of isArray ? elementsOf(content, match, budget) : [match]) {
      const kind = kindOf(content, range);
      if (kind === "null") continue;
      if (!accepted.includes(kind)) throw invalidValue(field, `a JSON ${accepted.join(" or ")}`);
      yield kind === "string" ? stringOf(content, range) : content.subarray(range.start, range.end);
    }
  }
}

function fitting(values: Iterable<Buffer>, field: Field, budget: Budget, room: Room): string[] {
  const bytesMax = room.forField;
  const texts: string[] = [];
  let bytes = 0;
  let isCut = false;
  for (const value of values) {
    isCut = bytes + value.length > bytesMax;
    const text = isCut ? beginningOf(value, bytesMax - bytes, field) : value.toString("latin1");
    if (text !== null) texts.push(text);
    bytes += text?.length ?? 0;
    if (isCut) break;
  }
  room.took(bytes, isCut);
  budget.pay(bytes * price.examinedByte);
  return texts;
}

/**
 * Returns the values of a field that is not a vector as text, as far as there is room for them.
 * @returns null if the field is missing. A JSON null or an empty array is not missing.
 * @throws CommandError if a value has the wrong JSON type.
 */
export function textsOf(
  { content }: StoredDocument,
  field: Field,
  budget: Budget,
  room: Room,
): Texts | null {
  if (!Buffer.isBuffer(content)) {
    const value = content.get(field.location as Buffer);
    return value && { texts: fitting([value], field, budget, room), isString: true };
  }
  const matches = select(content, field.location as JsonPath, budget);
  if (matches.length === 0) return null;
  const texts = fitting(jsonValues(content, matches, field, budget), field, budget, room);
  return { texts, isString: kindOf(content, matches[0]) === "string" };
}

const sharedElements = new Float64Array(8192);

/**
 * Provides the memory for the vectors of one document, because allocating a typed array takes
 * longer than filling it. Hazard: the vectors are valid only until the next arena is used.
 */
export class VectorArena {
  private used = 0;

  /** The elements are undefined. */
  take(length: number): Float64Array {
    this.used += length;
    if (this.used > sharedElements.length) return new Float64Array(length);
    return sharedElements.subarray(this.used - length, this.used);
  }
}

function jsonVectors(
  text: Buffer,
  field: Field,
  budget: Budget,
  arena: VectorArena,
  room: Room,
): Float64Array[] {
  const options = field.vector as VectorOptions;
  const ranges = jsonMatches(text, field, budget).flatMap((match) => {
    const isNested = text.toString("latin1", match.start, match.start + 2) === "[[";
    return isNested ? elementsOf(text, match, budget) : [match];
  });
  const fits = ranges.slice(0, Math.max(1, Math.floor(room.forField / options.dimensions)));
  room.took(fits.length * options.dimensions, fits.length < ranges.length);
  return fits.map((range) => {
    budget.pay((range.end - range.start) * numberByteUnits);
    const vector = arena.take(options.dimensions);
    if (numbersInto(text, range, vector)) return roundVector(vector, options);
    throw invalidValue(field, `an array of ${options.dimensions} numbers`);
  });
}

function hashVectors(hash: HashView, field: Field, arena: VectorArena): Float64Array[] {
  const options = field.vector as VectorOptions;
  const name = field.location as Buffer;
  const blob = hash.valueLength(name) > blobBytesOf(options) ? undefined : hash.get(name);
  if (blob === null) return [];
  if (blob?.length !== blobBytesOf(options))
    throw invalidValue(field, `a vector of ${blobBytesOf(options)} bytes`);
  return [decodeVector(blob, options, arena.take(options.dimensions))];
}

/**
 * Returns the vectors of a field after `normalize`. See `VectorArena` for their lifetime.
 * @throws CommandError if one has the wrong size, or an element that is not finite.
 */
export function vectorsOf(
  { content }: StoredDocument,
  field: Field,
  budget: Budget,
  arena = new VectorArena(),
  room = new Room(indexedBytesMin, 1),
): Float64Array[] {
  const options = field.vector as VectorOptions;
  const isJson = Buffer.isBuffer(content);
  const vectors = isJson
    ? jsonVectors(content, field, budget, arena, room)
    : hashVectors(content, field, arena);
  budget.pay(vectors.length * (price.kept + options.dimensions * elementUnits));
  if (!vectors.every(isFiniteVector))
    throw invalidValue(field, `finite numbers of the type ${options.elementType}`);
  return vectors.map((vector) => normalize(vector, options));
}
