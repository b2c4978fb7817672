/**
 * Turns a document into the terms, numbers and vectors that an index stores for it. The analysis
 * changes nothing, so a document that fails halfway leaves no trace in the index.
 * @module
 */

import type { Budget } from "../../keyspace/budget.ts";
import { isTrue, type Operand } from "../expressions/values.ts";
import { type Field, hasFlag, type Location, type Schema } from "../schema/schema.ts";
import { type Language, languageNamed } from "../text/languages.ts";
import { parseNumber, parsePoint } from "../text/numbers.ts";
import { type StoredDocument, valueAt } from "./document.ts";

import {
  hasMatch,
  indexedBytesMin,
  invalidValue,
  textsOf,
  VectorArena,
  vectorsOf,
} from "./field-values.ts";
import { loadValue } from "./loading.ts";
import { Room } from "./room.ts";
import { WordSplitter } from "./words.ts";

/** The analyzed values of one field. Only the members for the field's type are present. */
export interface AnalyzedField {
  /** For TEXT and TAG: the terms in order. Null separates the values of a multi-valued field. */
  readonly terms?: readonly (string | null)[];
  /** For TEXT: terms without a position, which let a pattern span the words of a compound. */
  readonly compounds?: readonly string[];
  /** For TEXT: the language in which the terms are stemmed. */
  readonly language?: Language;
  /** For TEXT and TAG: the first value as it is in the document. */
  readonly original?: string | undefined;
  /** For NUMERIC: the values. For GEO: the longitude and latitude of each point. */
  readonly numbers?: readonly number[];
  /** They are valid until the vectors of another document are read. */
  readonly vectors?: readonly Float64Array[];
}

export interface AnalyzedDocument {
  /** By position in the schema. Null for a field that the document does not have. */
  readonly fields: (AnalyzedField | null)[];
  readonly score: number;
  /** The TEXT and TAG fields are incomplete until it has finished. */
  readonly splitter: WordSplitter;
  /** If one of them is exceeded afterwards, a part of the document is missing. */
  readonly rooms: readonly Room[];
}

/** Makes an analysis remain valid while other documents are read. */
export function copyVectors({ fields }: AnalyzedDocument): void {
  for (const [n, field] of fields.entries())
    if (field?.vectors) fields[n] = { vectors: field.vectors.map((vector) => vector.slice()) };
}

/** The cost of parsing and indexing one byte of a number, and one element of a vector. */
const numberByteUnits = 12;
const elementUnits = 3;
/** The room for text has one different word for this many bytes. */
const bytesPerTerm = 16;

function numbersOf(field: Field, texts: readonly string[]): number[] {
  const all: number[] = [];
  for (const text of texts) {
    const numbers = field.type === "GEO" ? parsePoint(text) : [parseNumber(text)];
    if (numbers === null) throw invalidValue(field, "a longitude and a latitude");
    if (Number.isNaN(numbers[0])) throw invalidValue(field, "a number");
    all.push(...numbers);
  }
  return all;
}

const hasNumbers = ({ type }: Field): boolean => type === "NUMERIC" || type === "GEO";

function analyzeTexts(
  field: Field,
  texts: readonly string[],
  splitter: WordSplitter,
  budget: Budget,
): AnalyzedField {
  if (hasNumbers(field)) {
    for (const text of texts) budget.pay(text.length * numberByteUnits);
    return { numbers: numbersOf(field, texts) };
  }
  return hasFlag(field, "NOINDEX") ? { terms: [], original: texts[0] } : splitter.add(field, texts);
}

/** Only a short value is of use, so a long one is cut. */
function textAt(
  document: StoredDocument,
  location: Location | null,
  budget: Budget,
): string | null {
  const value = location === null ? null : valueAt(document, location, budget);
  return value?.toString("latin1", 0, indexedBytesMin) ?? null;
}

function passesFilter(schema: Schema, key: Buffer, document: StoredDocument, budget: Budget) {
  const get = (name: string): Operand => {
    if (name === "__key") return key.toString("latin1");
    const location = schema.locationOf(name, budget);
    const source = location && { location, field: schema.field(name), allMatches: false };
    const value = (source && loadValue(document, source, budget))?.value;
    return Buffer.isBuffer(value) ? value.toString("latin1") : value;
  };
  return schema.filter === null || isTrue(schema.filter.evaluate({ budget, get }));
}

/**
 * @param textBytesMax - The room for the values of TEXT and TAG fields.
 * @returns null if the index's FILTER excludes the document.
 * @throws CommandError if the document cannot be indexed, which includes a spent budget.
 */
export function analyze(
  schema: Schema,
  key: Buffer,
  document: StoredDocument,
  budget: Budget,
  textBytesMax: number,
): AnalyzedDocument | null {
  if (!passesFilter(schema, key, document, budget)) return null;
  const named = textAt(document, schema.languageLocation, budget);
  const language = (named && languageNamed(named)) || schema.language;
  const { length } = schema.fields;
  const text = new Room(textBytesMax, length);
  const terms = new Room(Math.floor(textBytesMax / bytesPerTerm), length);
  const numbers = new Room(indexedBytesMin, length);
  const unindexed = new Room(indexedBytesMin, length);
  const splitter = new WordSplitter(schema.stopWords, language, budget, terms);
  const arena = new VectorArena();
  const fields = schema.fields.map((field): AnalyzedField | null => {
    if (document.tags !== undefined) return { terms: document.tags };
    if (field.vector !== undefined) {
      const vectors = vectorsOf(document, field, budget, arena, numbers);
      budget.pay(vectors.length * field.vector.dimensions * elementUnits);
      if (vectors.length > 0) return { vectors };
      // A JSON null is not missing.
      return hasFlag(field, "INDEXMISSING") && hasMatch(document, field, budget) ? {} : null;
    }
    const room = hasNumbers(field) ? numbers : hasFlag(field, "NOINDEX") ? unindexed : text;
    const values = textsOf(document, field, budget, room);
    if (values === null) return null;
    const analyzed = analyzeTexts(field, values.texts, splitter, budget);
    if (values.isString || field.type !== "TAG" || hasFlag(field, "SORTABLE")) return analyzed;
    // Redis sorts and groups such a tag by what LOAD returns: 1 for true, or the whole array.
    return { ...analyzed, original: textAt(document, field.location, budget) ?? undefined };
  });
  const score = parseNumber(textAt(document, schema.scoreLocation, budget) ?? "");
  const rooms = [text, terms, numbers];
  return {
    fields,
    splitter,
    rooms,
    score: Number.isFinite(score) ? score : schema.definition.score,
  };
}
