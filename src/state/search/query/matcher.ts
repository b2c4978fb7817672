/**
 * Finds the documents that match a query, one clause at a time. Each clause is evaluated only for
 * the candidates that the earlier clauses have left, and an intersection starts with its most
 * selective clause.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { NumberColumn, ValueTest } from "../index/number-column.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { absent } from "../structures/dictionary.ts";
import { metresFrom } from "../text/numbers.ts";
import type { IndexView } from "./index-view.ts";
import { ProximityCheck } from "./proximity.ts";
import type {
  AndNode,
  GeoNode,
  NumericNode,
  QueryNode,
  TermsNode,
  VectorRangeNode,
} from "./syntax-tree.ts";
import { TermExpander } from "./term-expansion.ts";
import { VectorSearch } from "./vector-search.ts";

/** The cost of reading a posting, of looking a term up in a document, and of testing a value. */
const postingUnits = 1;
const probeUnits = 16;
const numberUnits = 3;
const pointUnits = 24;

/** The documents that lie in a vector range, among those for which it was evaluated. */
export interface RangeResult {
  readonly search: VectorSearch;
  readonly found: BitSet;
}

function rangeTest({ min, max }: NumericNode): ValueTest {
  return (numbers, at) => {
    const value = numbers[at];
    const isAbove = min.isExclusive ? value > min.value : value >= min.value;
    return isAbove && (max.isExclusive ? value < max.value : value <= max.value);
  };
}

function circleTest({ center, radiusMetres }: GeoNode): ValueTest {
  return (numbers, at) => metresFrom(center, numbers[at], numbers[at + 1]) <= radiusMetres;
}

export class Matcher {
  readonly view: IndexView;
  readonly expander: TermExpander;
  private readonly ranges = new Map<VectorRangeNode, RangeResult>();

  constructor(view: IndexView) {
    this.view = view;
    this.expander = new TermExpander(view);
  }

  /**
   * Returns the candidates that match. Neither the argument nor the result may be modified, because
   * they may be the same set.
   * @throws OverBudget
   */
  match(node: QueryNode, candidates: BitSet): BitSet {
    const { view } = this;
    switch (node.kind) {
      case "all":
      case "optional":
        return candidates;
      case "none":
        return view.newSet();
      case "weighted":
        return this.match(node.child, candidates);
      case "and":
        return this.intersection(node, candidates);
      case "or":
        return this.union(node.children, candidates);
      case "not":
        return view.newSet().addAll(candidates).deleteAll(this.match(node.child, candidates));
      case "terms":
        return this.withTerms(node, candidates);
      case "numeric":
        return this.withValue(node, rangeTest(node), numberUnits, candidates);
      case "geo":
        return this.withValue(node, circleTest(node), pointUnits, candidates);
      case "vector-range":
        return this.inVectorRange(node, candidates);
      case "missing": {
        const { present } = view.index.of(node.field);
        return this.filter(candidates, numberUnits, (doc) => !present.has(doc));
      }
      case "keys":
        return this.withKeys(node.keys, candidates);
    }
  }

  /** The state of a vector range, which is shared by all evaluations of the node. */
  rangeOf(node: VectorRangeNode): RangeResult {
    const { view, ranges } = this;
    const known = ranges.get(node);
    if (known !== undefined) return known;
    const range = { search: new VectorSearch(view, node), found: view.newSet() };
    view.budget.hold(range.found.capacity / 8);
    ranges.set(node, range);
    return range;
  }

  private inVectorRange(node: VectorRangeNode, candidates: BitSet): BitSet {
    const range = this.rangeOf(node);
    const found = range.search.inRange(candidates, node.radius);
    range.found.addAll(found);
    return found;
  }

  private union(children: readonly QueryNode[], candidates: BitSet): BitSet {
    const found = this.view.newSet();
    this.view.budget.pay((children.length * found.capacity) / 128);
    for (const child of children) found.addAll(this.match(child, candidates));
    return found;
  }

  /** The order in which the operands of an intersection are evaluated. */
  rarestFirst(children: readonly QueryNode[]): QueryNode[] {
    const ranked = children.map((child) => ({ child, rank: this.rankOf(child) }));
    return ranked.sort((one, other) => one.rank - other.rank).map(({ child }) => child);
  }

  private intersection(node: AndNode, candidates: BitSet): BitSet {
    const found = this.rarestFirst(node.children).reduce(
      (left, child) => this.match(child, left),
      candidates,
    );
    if (node.proximity === null) return found;
    const check = new ProximityCheck(this.view, this.expander, node, node.proximity);
    return this.filter(found, numberUnits, (doc) => check.holdsFor(doc));
  }

  /** Rare terms come first. Clauses whose cost grows with the number of candidates come last. */
  private rankOf(node: QueryNode): number {
    const { count } = this.view.documents;
    this.view.budget.pay(price.visit);
    if (node.kind === "keys") return Math.min(node.keys.length, count);
    if (node.kind === "terms") return Math.min(this.expander.expand(node).postingCount, count);
    return node.kind === "vector-range" ? count + 2 : count + 1;
  }

  /** Reads the postings, unless it is cheaper to look the terms up in each candidate. */
  private withTerms(node: TermsNode, candidates: BitSet): BitSet {
    const { fields, termCount, postingCount } = this.expander.expand(node);
    const readingUnits = postingCount * postingUnits + termCount * price.visit;
    if (candidates.count() * termCount * probeUnits < readingUnits)
      return this.filter(candidates, termCount * probeUnits, (doc) =>
        fields.some(({ inverted, terms }) =>
          terms.some((id) => inverted.termFrequency(id, doc) > 0),
        ),
      );
    this.view.budget.pay(readingUnits);
    const found = this.view.newSet();
    for (const { inverted, terms } of fields)
      for (const term of terms) {
        const postings = inverted.postings.view(term);
        for (let at = 0; at < postings.length; at += 2)
          if (candidates.has(postings[at])) found.add(postings[at]);
      }
    return found;
  }

  private withValue(node: NumericNode | GeoNode, test: ValueTest, units: number, docs: BitSet) {
    const { index, budget } = this.view;
    const column = index.of(node.field).numbers as NumberColumn;
    return this.filter(docs, units, (doc) => column.some(doc, test, budget));
  }

  private withKeys(keys: readonly string[], candidates: BitSet): BitSet {
    const found = this.view.newSet();
    for (const key of keys) {
      const doc = this.view.documents.keys.findText(key);
      if (doc !== absent && candidates.has(doc)) found.add(doc);
    }
    return found;
  }

  /** @param units - The cost of one test. */
  private filter(candidates: BitSet, units: number, test: (doc: number) => boolean): BitSet {
    const found = this.view.newSet();
    const docs = candidates.toArray();
    this.view.budget.pay(docs.length * units);
    for (let n = 0; n < docs.length; n++) if (test(docs[n])) found.add(docs[n]);
    return found;
  }
}
