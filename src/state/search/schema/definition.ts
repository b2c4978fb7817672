/**
 * The definition of a search index, as FT.CREATE and FT.ALTER specify it. Definitions are
 * replicated state, and are stored as JSON in the format of these types; see
 * docs/formats/search.md. Names have one character per byte.
 * @module
 */
import type { Language } from "../text/languages.ts";

export const vectorTypes = ["FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"] as const;
export type VectorType = (typeof vectorTypes)[number];

export const distanceMetrics = ["L2", "IP", "COSINE"] as const;
type DistanceMetric = (typeof distanceMetrics)[number];

export const defaultEfRuntime = 10;

export interface VectorOptions {
  readonly algorithm: "FLAT" | "HNSW" | "SVS-VAMANA";
  readonly elementType: VectorType;
  readonly dimensions: number;
  readonly metric: DistanceMetric;
  /** Tuning parameters by their upper-case name, such as M and EF_RUNTIME. */
  readonly tuning: Readonly<Record<string, number>>;
  /** For SVS-VAMANA. It is only reported, because all vectors are quantized in the same way. */
  readonly compression?: string;
}

/** In the order in which FT.INFO lists them. */
export const fieldFlags = [
  ...["CASESENSITIVE", "SORTABLE", "UNF", "NOSTEM", "NOINDEX"],
  ...["WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING"],
] as const;
export type FieldFlag = (typeof fieldFlags)[number];

export type FieldType = "TEXT" | "TAG" | "NUMERIC" | "GEO" | "VECTOR";

export interface FieldDefinition {
  /** The hash field or JSON path that holds the value. */
  readonly identifier: string;
  /** The name by which queries refer to the field. */
  readonly name: string;
  readonly type: FieldType;
  readonly flags: readonly FieldFlag[];
  /** For TEXT: the factor by which an occurrence in this field counts in scores. */
  readonly weight?: number;
  /** For TAG: the character between tags, or "" if the whole value is one tag. */
  readonly separator?: string;
  readonly vector?: VectorOptions;
}

/** Options with which Redis saves memory. This server stores the same data without them. */
export const storageHints = ["NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "MAXTEXTFIELDS"] as const;

export interface IndexDefinition {
  readonly keyType: "HASH" | "JSON";
  /** Never empty. The prefix "" covers all keys. */
  readonly prefixes: readonly string[];
  readonly fields: readonly FieldDefinition[];
  /** An expression that a document must satisfy to be indexed. */
  readonly filter?: string;
  /** A document's score, from 0 to 1, unless its `scoreField` holds another. */
  readonly score: number;
  readonly scoreField?: string;
  readonly payloadField?: string;
  /** The language of queries and documents that do not name their own. Absent for English. */
  readonly language?: Language;
  readonly languageField?: string;
  /** Replaces the default stop words. Their case is kept, because folding depends on Node.js. */
  readonly stopWords?: readonly string[];
  readonly hints: readonly (typeof storageHints)[number][];
  /** The catalog's version when the definition was stored, which orders the indexes by age. */
  readonly version?: number;
}

/** These limits decide the replies of logged commands, so they belong to the feature level. */
export const searchLimits = {
  indexesMax: 256,
  aliasesMax: 1024,
  fieldsMax: 1024,
  prefixesMax: 256,
  dimensionsMax: 32_768,
  /** For the names of indexes, aliases, fields and parameters, and for prefixes and stop words. */
  nameBytesMax: 1024,
  /** The size of one stored definition, and of all of them. A node compiles them in one step. */
  definitionBytesMax: 256 * 1024,
  catalogBytesMax: 4 * 1024 * 1024,
} as const;
