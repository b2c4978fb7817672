/**
 * The formulas that SCORER selects. Redis computes some of their factors in single precision.
 * https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/scoring/
 * @module
 */
import type { DocumentTable } from "../index/document-table.ts";

export interface Scorer {
  /** The weight of a term that occurs in `frequency` of `count` documents. */
  inverseFrequency(frequency: number, count: number): number;
  /** The weight of a term's frequency in one document. */
  termWeight(frequency: number, doc: number, documents: DocumentTable): number;
  /** A union scores as its best alternative instead of their sum. */
  readonly takesBest?: true;
  /** A numeric or geographic range scores like a term that occurs once. */
  readonly scoresRanges?: true;
  /** The score is divided by the distance between the words. See `divideByDistance`. */
  readonly prefersNearWords?: true;
  /** Only text contributes, whereas tags, ranges and `*` do not. */
  readonly ignoresFilters?: true;
  /** Computes the final score from the sum, the document's own score, and the highest product. */
  finish(sum: number, documentScore: number, best: number): number;
}

const { fround } = Math;
const k1 = fround(1.2);
const saturation = fround(k1 + 1);

const ratio = (part: number, whole: number): number => (whole === 0 ? 0 : part / whole);

/** Okapi BM25 with b = 0.75. It cannot rank an index that has no words. */
const bm25: Scorer = {
  inverseFrequency: (frequency, count) =>
    Math.log(1 + (count - frequency + 0.5) / (frequency + 0.5)),
  termWeight(frequency, doc, documents) {
    const lengthFactor = 0.25 + (0.75 * documents.lengthOf(doc)) / documents.averageLength;
    return (frequency * saturation) / (frequency + k1 * lengthFactor) || 0;
  },
  finish: (sum, documentScore) => sum * documentScore,
};

const tfIdf: Scorer = {
  inverseFrequency: (frequency, count) => Math.floor(Math.log2(1 + (count + 1) / frequency)),
  termWeight: (frequency, doc, documents) => ratio(frequency, documents.frequencyMaxOf(doc)),
  scoresRanges: true,
  prefersNearWords: true,
  finish: bm25.finish,
};

export function tanhScorer(factor = 4): Scorer {
  return { ...bm25, finish: (sum, score) => Math.tanh((sum * score) / factor) };
}

export const defaultScorer = bm25;

/** The values of SCORER. */
export const scorers: ReadonlyMap<string, Scorer> = new Map(
  Object.entries<Scorer>({
    BM25STD: bm25,
    "BM25STD.NORM": { ...bm25, finish: (sum, score, best) => ratio(sum * score, best) },
    "BM25STD.TANH": tanhScorer(),
    // Unlike the standard formula, this one does not depend on the length of the document.
    BM25: {
      ...tfIdf,
      termWeight: (frequency, _, { averageLength }) =>
        frequency / (frequency + k1 * (0.5 + 0.5 * averageLength)),
    },
    TFIDF: tfIdf,
    "TFIDF.DOCNORM": {
      ...tfIdf,
      termWeight: (frequency, doc, documents) => ratio(frequency, documents.lengthOf(doc)),
    },
    DISMAX: {
      inverseFrequency: () => 1,
      termWeight: (frequency) => frequency,
      takesBest: true,
      scoresRanges: true,
      finish: (sum) => sum,
    },
    DOCSCORE: { ...bm25, finish: (_, documentScore) => documentScore },
  }),
);
