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
import { toLowerCase, trimSpaces } from "../text/tokenizer.ts";
import { type StoredDocument, valueAt } from "./document.ts";

import {
  hasMatch,
  indexedBytesMax,
  invalidValue,
  textsOf,
  tooLarge,
  VectorArena,
  vectorsOf,
} from "./field-values.ts";

import { loadValue } from "./loading.ts";
import { unitsOfTerms, WordSplitter } from "./words.ts";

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
  readonly fields: readonly (AnalyzedField | null)[];
  readonly score: number;
  /** The TEXT fields are incomplete until it has finished. */
  readonly splitter: WordSplitter;
}

/** Returns an analysis that remains valid while other documents are read. */
export function withOwnVectors(analyzed: AnalyzedDocument): AnalyzedDocument {
  const fields = analyzed.fields.map((field) =>
    field?.vectors ? { vectors: field.vectors.map((vector) => vector.slice()) } : field,
  );
  return { ...analyzed, fields };
}

/** The cost of tokenizing and indexing one byte of text, and one element of a vector. */
const textByteUnits = 12;
const elementUnits = 3;

/** The term under which a tag is indexed and searched. */
export function tagTerm(field: Field, tag: string): string {
  return hasFlag(field, "CASESENSITIVE") ? tag : toLowerCase(tag);
}

function tagsOf(field: Field, texts: readonly string[]): string[] {
  const { separator } = field;
  const terms: string[] = [];
  for (const text of texts)
    for (const part of separator && text.includes(separator) ? text.split(separator) : [text]) {
      const tag = separator ? trimSpaces(part) : part;
      if (tag !== "" || hasFlag(field, "INDEXEMPTY")) terms.push(tagTerm(field, tag));
    }
  return terms;
}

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

function analyzeTexts(
  field: Field,
  texts: readonly string[],
  splitter: WordSplitter,
  budget: Budget,
): AnalyzedField {
  if (field.type === "NUMERIC" || field.type === "GEO") return { numbers: numbersOf(field, texts) };
  if (hasFlag(field, "NOINDEX")) return { terms: [], original: texts[0] };
  if (field.type === "TEXT") return splitter.add(field, texts);
  const terms = tagsOf(field, texts);
  budget.pay(unitsOfTerms(terms));
  return { terms, original: texts[0] };
}

function textAt(
  document: StoredDocument,
  location: Location | null,
  budget: Budget,
): string | null {
  const value = location === null ? null : valueAt(document, location, budget);
  if (value !== null && value.length > indexedBytesMax) throw tooLarge();
  return value?.toString("latin1") ?? null;
}

function passesFilter(schema: Schema, key: Buffer, document: StoredDocument, budget: Budget) {
  const get = (name: string): Operand => {
    if (name === "__key") return key.toString("latin1");
    const location = schema.locationOf(name, budget);
    const source = location && { location, field: schema.field(name), allMatches: false };
    const value = (source && loadValue(document, source, budget))?.value;
    if (!Buffer.isBuffer(value)) return value;
    if (value.length > indexedBytesMax) throw tooLarge();
    return value.toString("latin1");
  };
  return schema.filter === null || isTrue(schema.filter.evaluate({ budget, get }));
}

/**
 * @returns null if the index's FILTER excludes the document.
 * @throws CommandError if the document cannot be indexed, which includes a spent budget.
 */
export function analyze(
  schema: Schema,
  key: Buffer,
  document: StoredDocument,
  budget: Budget,
): AnalyzedDocument | null {
  if (!passesFilter(schema, key, document, budget)) return null;
  const named = textAt(document, schema.languageLocation, budget);
  const language = (named && languageNamed(named)) || schema.language;
  const splitter = new WordSplitter(schema.stopWords, language, budget);
  const arena = new VectorArena();
  let bytes = 0;
  const count = (size: number, unitsPerByte: number): void => {
    bytes += size;
    if (bytes > indexedBytesMax) throw tooLarge();
    budget.pay(size * unitsPerByte);
  };
  const fields = schema.fields.map((field): AnalyzedField | null => {
    if (field.vector !== undefined) {
      const vectors = vectorsOf(document, field, budget, arena);
      count(vectors.length * field.vector.dimensions, elementUnits);
      if (vectors.length > 0) return { vectors };
      // A JSON null is not missing.
      return hasFlag(field, "INDEXMISSING") && hasMatch(document, field, budget) ? {} : null;
    }
    const values = textsOf(document, field, budget);
    if (values === null) return null;
    for (const text of values.texts) count(text.length, textByteUnits);
    const analyzed = analyzeTexts(field, values.texts, splitter, budget);
    if (values.isString || field.type !== "TAG" || hasFlag(field, "SORTABLE")) return analyzed;
    // Redis sorts and groups such a tag by what LOAD returns: 1 for true, or the whole array.
    return { ...analyzed, original: textAt(document, field.location, budget) ?? undefined };
  });
  const score = parseNumber(textAt(document, schema.scoreLocation, budget) ?? "");
  return { fields, splitter, score: Number.isFinite(score) ? score : schema.definition.score };
}
