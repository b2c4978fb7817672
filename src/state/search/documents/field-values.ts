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

/** Maximum size of a document's indexed values. It bounds the time to index one document. */
export const indexedBytesMax = 1 << 20;

/** The cost of parsing one byte of a JSON number, and of converting one element of a vector. */
const numberByteUnits = 2;
const elementUnits = 2;

/** Explains why a document cannot be indexed. The message contains none of its data. */
export function invalidValue({ name }: Field, expected: string): CommandError {
  return new CommandError(`The field ${quote(name)} must hold ${expected}`);
}

export const tooLarge = (): CommandError =>
  new CommandError(`The indexed values exceed ${indexedBytesMax} bytes`);

function hashValue(hash: HashView, field: Field): Buffer | null {
  const name = field.location as Buffer;
  if (hash.valueLength(name) > indexedBytesMax) throw tooLarge();
  return hash.get(name);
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

/**
 * Returns the values of a field that is not a vector, as text.
 * @returns null if the field is missing. A JSON null or an empty array is not missing.
 * @throws CommandError if a value is too large or has the wrong JSON type.
 */
export function textsOf({ content }: StoredDocument, field: Field, budget: Budget): Texts | null {
  if (!Buffer.isBuffer(content)) {
    const value = hashValue(content, field);
    budget.pay((value?.length ?? 0) * price.examinedByte);
    return value === null ? null : { texts: [value.toString("latin1")], isString: true };
  }
  const matches = select(content, field.location as JsonPath, budget);
  const accepted = acceptedKinds[field.type];
  const texts: string[] = [];
  let bytes = 0;
  for (const match of matches) {
    const isArray = kindOf(content, match) === "array";
    for (const range of isArray ? elementsOf(content, match, budget) : [match]) {
      const kind = kindOf(content, range);
      if (kind === "null") continue;
      if (!accepted.includes(kind)) throw invalidValue(field, `a JSON ${accepted.join(" or ")}`);
      bytes += range.end - range.start;
      if (bytes > indexedBytesMax) throw tooLarge();
      const value =
        kind === "string" ? stringOf(content, range) : content.subarray(range.start, range.end);
      texts.push(value.toString("latin1"));
    }
  }
  budget.pay(bytes * price.examinedByte);
  return matches.length === 0
    ? null
    : { texts, isString: kindOf(content, matches[0]) === "string" };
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
): Float64Array[] {
  const options = field.vector as VectorOptions;
  const ranges = jsonMatches(text, field, budget).flatMap((match) => {
    const isNested = text.toString("latin1", match.start, match.start + 2) === "[[";
    return isNested ? elementsOf(text, match, budget) : [match];
  });
  if (ranges.length * options.dimensions > indexedBytesMax) throw tooLarge();
  return ranges.map((range) => {
    budget.pay((range.end - range.start) * numberByteUnits);
    const vector = arena.take(options.dimensions);
    if (numbersInto(text, range, vector)) return roundVector(vector, options);
    throw invalidValue(field, `an array of ${options.dimensions} numbers`);
  });
}

function hashVectors(hash: HashView, field: Field, arena: VectorArena): Float64Array[] {
  const options = field.vector as VectorOptions;
  const blob = hashValue(hash, field);
  if (blob === null) return [];
  if (blob.length !== blobBytesOf(options))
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
): Float64Array[] {
  const options = field.vector as VectorOptions;
  const isJson = Buffer.isBuffer(content);
  const vectors = isJson
    ? jsonVectors(content, field, budget, arena)
    : hashVectors(content, field, arena);
  budget.pay(vectors.length * (price.kept + options.dimensions * elementUnits));
  if (!vectors.every(isFiniteVector))
    throw invalidValue(field, `finite numbers of the type ${options.elementType}`);
  return vectors.map((vector) => normalize(vector, options));
}
