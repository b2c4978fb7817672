/**
 * Runs a query, and orders its results.
 * @module
 */

import { CommandError } from "../../keyspace/errors.ts";
import { type Cell, compareCells } from "../expressions/cells.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { type Comparator, TopK } from "../structures/top-k.ts";
import { quote } from "../text/scanner.ts";
import { type IndexView, sortKeyOf } from "./index-view.ts";
import { Matcher, type RangeResult } from "./matcher.ts";
import type { Scorer } from "./scorers.ts";
import { ScoreCalculator } from "./scoring.ts";
import { isTextNode, type Query, type QueryNode, someNode } from "./syntax-tree.ts";
import { VectorSearch } from "./vector-search.ts";

/** The SORTBY option of FT.SEARCH. */
export interface SortOrder {
  /** A field of the schema, or the name of a distance. */
  readonly name: string;
  readonly isDescending: boolean;
}

export const unknownProperty = (name: string): CommandError =>
  new CommandError(`Property \`${quote(name)}\` not loaded nor in schema`);

/** The cost of handling one result. */
const resultUnits = 2;

export class QueryResults {
  readonly view: IndexView;
  readonly filter: QueryNode;
  /** The matching documents, in an order that may differ between nodes. */
  readonly docs: Int32Array;
  private readonly found: BitSet;
  /** The vector clauses by the names under which results contain their distances. */
  private readonly distances = new Map<string, RangeResult>();
  private readonly knn: VectorSearch | null = null;
  private readonly scores: Float64Array | null = null;

  /**
   * @param scorer - Null if no scores are needed.
   * @throws CommandError if the budget is spent.
   */
  constructor(view: IndexView, { filter, knn }: Query, scorer: Scorer | null) {
    const matcher = new Matcher(view);
    this.view = view;
    this.filter = filter;
    someNode(filter, (node) => {
      if (node.kind === "vector-range") this.nameDistance(node.distanceName, matcher.rangeOf(node));
      return false;
    });
    let found: BitSet = matcher.match(filter, view.visible);
    if (knn !== null) {
      this.knn = new VectorSearch(view, knn);
      const nearest = this.knn.nearest(found, knn.k, knn.effort);
      found = view.newSet();
      for (const doc of nearest) found.add(doc);
      this.nameDistance(knn.distanceName, { search: this.knn, found });
    }
    view.budget.pay(found.count() * resultUnits);
    this.found = found;
    this.docs = found.toArray();
    if (scorer === null) return;
    // Programs for Valkey filter by a tag, and expect the nearest vector first without SORTBY.
    const isByDistance = knn !== null && !someNode(filter, isTextNode);
    const chosen: Scorer = isByDistance ? { ...scorer, ignoresFilters: true } : scorer;
    this.scores = new ScoreCalculator(matcher, chosen).scores(filter, found);
  }

  private nameDistance(name: string | null, range: RangeResult): void {
    if (name === null) return;
    if (this.distances.has(name))
      throw new CommandError(`Property \`${quote(name)}\` specified more than once`);
    this.distances.set(name, range);
  }

  get distanceNames(): string[] {
    return [...this.distances.keys()];
  }

  hasDistance(name: string): boolean {
    return this.distances.has(name);
  }

  /** Null if the document matched through another clause than the one with this name. */
  distanceOf(name: string, doc: number): number | null {
    const range = this.distances.get(name);
    return range?.found.has(doc) === true ? range.search.distanceOf(doc) : null;
  }

  scoreOf(doc: number): number {
    return this.scores === null ? 0 : this.scores[doc];
  }

  /** The approximate memory that these results may use, for a cursor that keeps them. */
  get bytes(): number {
    const perDocument = this.docs.BYTES_PER_ELEMENT + 48 * this.distances.size;
    const sets = ((1 + this.distances.size) * this.view.documents.searchable.capacity) / 8;
    let bytes = this.docs.length * perDocument + sets + (this.scores?.byteLength ?? 0);
    for (const { search } of this.distances.values()) bytes += search.bytes;
    for (const scan of this.view.scans ?? []) bytes += scan.bytes;
    return bytes;
  }

  /** The order without SORTBY: by score, then by distance in a KNN query, then oldest first. */
  readonly byRelevance: Comparator<number> = (one, other) =>
    this.scoreOf(other) - this.scoreOf(one) ||
    (this.knn === null ? 0 : this.knn.distanceOf(one) - this.knn.distanceOf(other)) ||
    this.view.documents.compare(one, other);

  /** The value that SORTBY compares. @throws CommandError if the name is unknown. */
  sortKeyOf(name: string, doc: number): Cell {
    const { view } = this;
    const field = view.schema.field(name);
    if (field === undefined) return this.distanceOf(name, doc);
    return sortKeyOf(field, view.valueOf(field, doc), view.budget) ?? view.emptyCellOf(field, doc);
  }

  /** Returns the first `count` documents. @throws CommandError */
  first(count: number, order: SortOrder | null): number[] {
    const { budget, documents, schema } = this.view;
    if (order === null) {
      const best = new TopK(count, this.byRelevance, budget);
      for (const doc of this.docs) best.add(doc);
      return best.sorted();
    }
    const { name, isDescending } = order;
    const range = this.distances.get(name);
    if (range === undefined && schema.field(name) === undefined) throw unknownProperty(name);
    if (count === 0) return [];
    // This reads only the nearest documents, instead of all that lie in the range.
    if (range && range.search !== this.knn && !isDescending && this.allLieIn(range))
      return range.search.nearest(this.found, count, Infinity);
    const compare: Comparator<{ doc: number; key: Cell }> = (one, other) =>
      compareCells(one.key, other.key, isDescending, budget) ||
      (isDescending ? -1 : 1) * documents.compare(one.doc, other.doc);
    const best = new TopK(count, compare, budget);
    for (const doc of this.docs) best.add({ doc, key: this.sortKeyOf(name, doc) });
    return best.sorted().map(({ doc }) => doc);
  }

  private allLieIn({ found }: RangeResult): boolean {
    return this.docs.every((doc) => found.has(doc));
  }
}
