/**
 * Computes relevance scores. A document's score is the sum of the scores of the text clauses that
 * it matches. All statistics come from the searchable documents of the one index, so a score
 * reveals nothing about other keys, and is the same on every node.
 * https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/scoring/
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { DocumentTable } from "../index/document-table.ts";
import type { BitSet } from "../structures/bit-set.ts";
import type { Matcher } from "./matcher.ts";
import { childrenOf, isTextNode, type QueryNode, someNode, type TermsNode } from "./syntax-tree.ts";

export interface Scorer {
  /** The weight of a term that occurs in `frequency` of `count` documents. */
  inverseFrequency(frequency: number, count: number): number;
  /** The weight of a term's frequency in one document. */
  termWeight(frequency: number, doc: number, documents: DocumentTable): number;
  /** If true, a union scores as its best alternative instead of their sum. */
  readonly takesBest?: true;
  /** Computes the final score from the sum, the document's own score, and the highest product. */
  finish(sum: number, documentScore: number, best: number): number;
}

/** Okapi BM25 with the usual k1 = 1.2. @param b - The influence of the document's length. */
function saturated(b: number): Scorer["termWeight"] {
  return (frequency, doc, documents) => {
    const relativeLength = documents.lengthOf(doc) / documents.averageLength || 1;
    return (frequency * 2.2) / (frequency + 1.2 * (1 - b + b * relativeLength));
  };
}

const bm25: Scorer = {
  inverseFrequency: (frequency, count) =>
    Math.log(1 + (count - frequency + 0.5) / (frequency + 0.5)),
  termWeight: saturated(0.75),
  finish: (sum, documentScore) => sum * documentScore,
};

const tfIdf: Scorer = {
  inverseFrequency: (frequency, count) => Math.floor(Math.log2(1 + (count + 1) / frequency)),
  termWeight: (frequency, doc, documents) => frequency / documents.frequencyMaxOf(doc),
  finish: bm25.finish,
};

export const defaultScorer = bm25;

/** The values of SCORER. */
export const scorers: ReadonlyMap<string, Scorer> = new Map(
  Object.entries<Scorer>({
    BM25STD: bm25,
    "BM25STD.NORM": { ...bm25, finish: (sum, score, best) => (sum * score) / best || 0 },
    "BM25STD.TANH": { ...bm25, finish: (sum, score) => Math.tanh((sum * score) / 4) },
    BM25: { ...tfIdf, termWeight: saturated(0.5) },
    TFIDF: tfIdf,
    "TFIDF.DOCNORM": {
      ...tfIdf,
      termWeight: (frequency, doc, documents) => frequency / documents.lengthOf(doc),
    },
    DISMAX: {
      inverseFrequency: () => 1,
      termWeight: (frequency) => frequency,
      takesBest: true,
      finish: (sum) => sum,
    },
    DOCSCORE: { ...bm25, finish: (_, documentScore) => documentScore },
  }),
);

/**
 * The weighted frequency of the current clause in each document, which is zero between clauses. All
 * queries share it, because allocating it takes longer than scoring.
 */
let sharedFrequencies = new Float64Array(0);

/** The cost of scoring one posting or one result. */
const scoreUnits = 6;

export class ScoreCalculator {
  private readonly matcher: Matcher;
  private readonly scorer: Scorer;

  constructor(matcher: Matcher, scorer: Scorer) {
    this.matcher = matcher;
    this.scorer = scorer;
  }

  /**
   * @param docs - Documents that match `node`.
   * @returns the scores by document id, or null if all are zero.
   * @throws OverBudget
   */
  scores(node: QueryNode, docs: BitSet): Float64Array | null {
    const { scorer } = this;
    const { documents, budget } = this.matcher.view;
    if (scorer.finish(0, 1, 1) === 0 && !this.hasText(node)) return null;
    const sums = this.newColumn();
    this.add(node, docs, 1, sums);
    const results = docs.toArray();
    budget.pay(results.length * scoreUnits);
    let best = 0;
    for (let n = 0; n < results.length; n++)
      best = Math.max(best, sums[results[n]] * documents.scoreOf(results[n]));
    for (let n = 0; n < results.length; n++)
      sums[results[n]] = scorer.finish(sums[results[n]], documents.scoreOf(results[n]), best);
    return sums;
  }

  private hasText(root: QueryNode): boolean {
    const { budget } = this.matcher.view;
    return someNode(root, (node) => {
      budget.pay(price.visit);
      return isTextNode(node);
    });
  }

  private newColumn(): Float64Array {
    const { documents, budget } = this.matcher.view;
    const { end } = documents.keys.ids;
    budget.pay(end / 2);
    budget.hold(8 * end);
    return new Float64Array(end);
  }

  /** Adds the node's score to `sums` for `docs`, which must match it unless it is a single term. */
  private add(node: QueryNode, docs: BitSet, weight: number, sums: Float64Array): void {
    if (isTextNode(node)) this.addTerms(node, docs, weight, sums);
    else if (node.kind === "weighted") this.add(node.child, docs, weight * node.weight, sums);
    else if (node.kind === "and")
      for (const child of node.children) this.add(child, docs, weight, sums);
    else if (node.kind === "or" && this.scorer.takesBest) this.addBest(node, docs, weight, sums);
    else if (node.kind === "or" || node.kind === "optional")
      for (const child of childrenOf(node)) this.addWhereMatching(child, docs, weight, sums);
  }

  private addWhereMatching(node: QueryNode, docs: BitSet, weight: number, sums: Float64Array) {
    if (isTextNode(node)) this.addTerms(node, docs, weight, sums);
    else if (this.hasText(node)) this.add(node, this.matcher.match(node, docs), weight, sums);
  }

  private addBest(union: QueryNode, docs: BitSet, weight: number, sums: Float64Array): void {
    const results = docs.toArray();
    const best = this.newColumn();
    const current = this.newColumn();
    for (const child of childrenOf(union)) {
      this.matcher.view.budget.pay(results.length * scoreUnits);
      this.addWhereMatching(child, docs, weight, current);
      for (const doc of results) {
        best[doc] = Math.max(best[doc], current[doc]);
        current[doc] = 0;
      }
    }
    for (const doc of results) sums[doc] += best[doc];
  }

  /**
   * All terms and fields of a clause count as one term, so their frequencies are added up first.
   */
  private addTerms(node: TermsNode, docs: BitSet, weight: number, sums: Float64Array): void {
    const { scorer } = this;
    const { view, expander } = this.matcher;
    const { fields, postingCount } = expander.expand(node);
    view.budget.pay(price.visit + postingCount * scoreUnits);
    const { capacity } = view.documents.searchable;
    if (sharedFrequencies.length < capacity) sharedFrequencies = new Float64Array(capacity);
    const frequencies = sharedFrequencies;
    const containing = new Int32Array(postingCount);
    let count = 0;
    for (const { field, inverted, terms } of fields) {
      const { weight: fieldWeight = 0 } = field;
      for (const term of fieldWeight === 0 ? [] : terms) {
        const postings = inverted.postings.view(term);
        for (let at = 0; at < postings.length; at += 2) {
          if (frequencies[postings[at]] === 0) containing[count++] = postings[at];
          frequencies[postings[at]] += postings[at + 1] * fieldWeight;
        }
      }
    }
    const factor = weight * scorer.inverseFrequency(count, view.documents.count);
    for (let n = 0; n < count; n++) {
      const doc = containing[n];
      if (docs.has(doc))
        sums[doc] += factor * scorer.termWeight(frequencies[doc], doc, view.documents);
      frequencies[doc] = 0;
    }
  }
}
