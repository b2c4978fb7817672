/**
 * Computes relevance scores. A document's score is the sum of the scores of the clauses that it
 * matches. All statistics come from the searchable documents of the one index, so a score reveals
 * nothing about other keys, and is the same on every node.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import { type Field, occurrenceWeight } from "../schema/schema.ts";
import type { BitSet } from "../structures/bit-set.ts";
import type { Matcher } from "./matcher.ts";
import { type ScoredTerm, termsOfPattern, termsOfWord } from "./scored-terms.ts";
import type { Scorer } from "./scorers.ts";
import { childrenOf, isTextNode, type QueryNode, someNode, type TermsNode } from "./syntax-tree.ts";
import { divideByDistance } from "./word-distance.ts";

/** Receives a part of a document's score. */
type Sink = (doc: number, score: number) => void;

/**
 * The weighted frequency of the current term in each document, which is zero between terms, and the
 * documents for which it is not. All queries share them, because allocating them takes longer than
 * scoring.
 */
let sharedFrequencies = new Float64Array(0);
let sharedDocs = new Int32Array(0);

/** The cost of scoring one posting or one result. */
const scoreUnits = 6;
/** A field's weight counts this much for a word that matches through its stem. */
const stemFactor = 0.2;

export class ScoreCalculator {
  private readonly matcher: Matcher;
  private readonly scorer: Scorer;
  /** Columns of zeros that `addBest` can use again. */
  private readonly spareColumns: Float64Array[] = [];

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
    const { scorer, matcher } = this;
    const { documents, budget } = matcher.view;
    if (scorer.finish(0, 1, 1) === 0 && !this.contributes(node)) return null;
    const sums = matcher.view.newColumn();
    this.add(node, docs, 1, (doc, score) => {
      sums[doc] += score;
    });
    if (scorer.prefersNearWords) divideByDistance(matcher, node, docs, sums);
    const results = docs.toArray();
    budget.pay(results.length * scoreUnits);
    let best = 0;
    for (let n = 0; n < results.length; n++)
      best = Math.max(best, sums[results[n]] * documents.scoreOf(results[n]));
    for (let n = 0; n < results.length; n++)
      sums[results[n]] = scorer.finish(sums[results[n]], documents.scoreOf(results[n]), best);
    return sums;
  }

  /** True for a leaf of the query that has a score. */
  private isScored(node: QueryNode): boolean {
    const { kind } = node;
    const { ignoresFilters, scoresRanges = false } = this.scorer;
    if (isTextNode(node)) return true;
    if (ignoresFilters) return false;
    if (kind === "numeric" || kind === "geo") return scoresRanges;
    const canRank = scoresRanges || this.matcher.view.documents.averageLength > 0;
    return canRank && (kind === "terms" || kind === "all");
  }

  private contributes(root: QueryNode): boolean {
    const { budget } = this.matcher.view;
    return someNode(root, (node) => {
      budget.pay(price.visit);
      return this.isScored(node);
    });
  }

  /** Scores a node for `docs`, which must match it unless it consists of terms. */
  private add(node: QueryNode, docs: BitSet, weight: number, sink: Sink): void {
    if (node.kind === "weighted") this.add(node.child, docs, weight * node.weight, sink);
    else if (node.kind === "and")
      for (const child of node.children) this.add(child, docs, weight, sink);
    else if (node.kind === "or" || node.kind === "optional")
      this.addUnion(childrenOf(node), sink, (child, into) => {
        if (!this.contributes(child)) return;
        const matching = child.kind === "terms" ? docs : this.matcher.match(child, docs);
        this.add(child, matching, weight, into);
      });
    else if (!this.isScored(node)) return;
    else if (node.kind === "terms") this.addTerms(node, docs, weight, sink);
    else {
      const { documents, budget } = this.matcher.view;
      budget.pay(docs.capacity / 32 + docs.count() * scoreUnits);
      for (const doc of docs.toArray())
        sink(doc, weight * this.scorer.termWeight(1, doc, documents));
    }
  }

  private addUnion<Part>(parts: Iterable<Part>, sink: Sink, add: (part: Part, into: Sink) => void) {
    if (this.scorer.takesBest) this.addBest(parts, sink, add);
    else for (const part of parts) add(part, sink);
  }

  /** Passes on only the highest score that one of the parts gives to each document. */
  private addBest<Part>(parts: Iterable<Part>, sink: Sink, add: (part: Part, into: Sink) => void) {
    const highest = this.collect(Math.max);
    const current = this.collect((sum, score) => sum + score);
    for (const part of parts) {
      add(part, current.add);
      current.moveTo(highest.add);
    }
    highest.moveTo(sink);
    this.spareColumns.push(highest.column, current.column);
  }

  /** Combines the scores of each document, in time proportional to their number. */
  private collect(combine: (before: number, score: number) => number) {
    const { view } = this.matcher;
    // The list of documents can become as large as the column.
    if (this.spareColumns.length === 0) view.budget.hold(8 * view.documents.count);
    view.budget.pay(price.kept);
    const column = this.spareColumns.pop() ?? view.newColumn();
    const docs: number[] = [];
    const add: Sink = (doc, score) => {
      if (!(score > 0)) return;
      if (column[doc] === 0) docs.push(doc);
      column[doc] = combine(column[doc], score);
    };
    const moveTo = (sink: Sink): void => {
      view.budget.pay(price.visit + docs.length * scoreUnits);
      for (const doc of docs.splice(0)) {
        sink(doc, column[doc]);
        column[doc] = 0;
      }
    };
    return { column, add, moveTo };
  }

  /** If several words in a document match a pattern, only the best one is scored. */
  private addTerms(node: TermsNode, docs: BitSet, weight: number, sink: Sink): void {
    const { matcher } = this;
    const searched = new Set(node.fields);
    matcher.view.budget.pay(price.kept + searched.size * price.visit);
    const add = (term: ScoredTerm, into: Sink): void => {
      if (node.fields[0]?.type === "TAG") this.addTag(term, docs, weight, into);
      else this.addWord(term, searched, docs, weight, into);
    };
    this.addUnion(node.terms, sink, (term, into) => {
      if (typeof term === "string") this.addUnion(termsOfWord(matcher, node, term), into, add);
      else this.addBest(termsOfPattern(matcher, node, term), into, add);
    });
  }

  /** A tag counts once, however often a document repeats it. */
  private addTag({ fields }: ScoredTerm, docs: BitSet, weight: number, sink: Sink): void {
    const { scorer } = this;
    const { documents, budget } = this.matcher.view;
    for (const { inverted, terms } of fields) {
      const postings = inverted.postings.view(terms[0]);
      const factor = weight * scorer.inverseFrequency(postings.length / 2, documents.count);
      const add = (doc: number): void => {
        budget.pay(scoreUnits);
        sink(doc, factor * scorer.termWeight(1, doc, documents));
      };
      const isCommon = postings.length > docs.capacity / 8 && postings.length > 32 * docs.count();
      budget.pay(postings.length / 2);
      // It is faster to look a common tag up in each of a few results.
      if (isCommon) {
        for (const doc of docs.toArray()) if (inverted.termFrequency(terms[0], doc) > 0) add(doc);
      } else
        for (let at = 0; at < postings.length; at += 2)
          if (docs.has(postings[at])) add(postings[at]);
    }
  }

  /** Scores the documents that have a word in a searched field, by its frequency in all fields. */
  private addWord(
    word: ScoredTerm,
    searched: Set<Field>,
    docs: BitSet,
    weight: number,
    sink: Sink,
  ) {
    const { scorer } = this;
    const { documents, budget } = this.matcher.view;
    // Nothing may throw while the shared frequencies are in use.
    for (const { inverted, terms } of word.fields)
      for (const term of terms) budget.pay(inverted.documentFrequency(term) * scoreUnits);
    const { capacity } = documents.searchable;
    if (sharedFrequencies.length < capacity) {
      sharedDocs = new Int32Array(capacity);
      sharedFrequencies = new Float64Array(capacity);
    }
    const frequencies = sharedFrequencies;
    const containing = sharedDocs;
    const matchCount = addFrequencies(word, (field) => searched.has(field), 0);
    const count = addFrequencies(word, (field) => !searched.has(field), matchCount);
    const factor = weight * scorer.inverseFrequency(count, documents.count);
    for (let n = 0; n < count; n++) {
      const doc = containing[n];
      if (n < matchCount && docs.has(doc))
        sink(doc, factor * scorer.termWeight(frequencies[doc], doc, documents));
      frequencies[doc] = 0;
    }
  }
}

/**
 * Adds the occurrences of a word in some fields to the shared arrays.
 * @param known - The number of documents that they already hold.
 * @returns the new number.
 */
function addFrequencies(word: ScoredTerm, includes: (field: Field) => boolean, known: number) {
  const frequencies = sharedFrequencies;
  const containing = sharedDocs;
  let count = known;
  for (const { field, inverted, terms } of word.fields) {
    const weight = occurrenceWeight(field, word.isStem ? stemFactor : 1);
    for (const term of includes(field) ? terms : []) {
      const postings = inverted.postings.view(term);
      for (let at = 0; at < postings.length; at += 2) {
        if (frequencies[postings[at]] === 0) containing[count++] = postings[at];
        frequencies[postings[at]] += postings[at + 1] * weight;
      }
    }
  }
  return count;
}
