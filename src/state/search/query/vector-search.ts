/**
 * Exact nearest-neighbour and range search for one query vector, by filtering and refining. A scan
 * of the quantized vectors bounds every distance. Only the documents for which these bounds leave
 * the answer open are read, and their distances are computed from the original vectors.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import { vectorsOf } from "../documents/field-values.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { TopK } from "../structures/top-k.ts";
import { distanceOf } from "../vectors/distance.ts";
import type { VectorColumn } from "../vectors/vector-column.ts";
import type { IndexView } from "./index-view.ts";
import type { VectorClause } from "./syntax-tree.ts";

/** A document with a bound for its distance. */
interface Bounded {
  readonly doc: number;
  readonly bound: number;
}

export class VectorSearch {
  private readonly view: IndexView;
  private readonly clause: VectorClause;
  private readonly column: VectorColumn;
  private readonly distances = new Map<number, number>();

  constructor(view: IndexView, clause: VectorClause) {
    this.view = view;
    this.clause = clause;
    this.column = view.index.of(clause.field).vectors as VectorColumn;
  }

  /** The exact distance of a document's nearest vector, or Infinity if it has none. */
  distanceOf(doc: number): number {
    const known = this.distances.get(doc);
    if (known !== undefined) return known;
    const { view, clause, column } = this;
    const vectors = view.read(doc, (document) => vectorsOf(document, clause.field, view.budget));
    let distance = Infinity;
    for (const vector of vectors ?? [])
      distance = Math.min(distance, distanceOf(clause.vector, vector, column.options));
    this.distances.set(doc, distance);
    return distance;
  }

  /** Returns the documents among `docs` whose distance is at most `radius`. */
  inRange(docs: Int32Array, radius: number): BitSet {
    const { view } = this;
    const found = view.newSet();
    const undecided = view.newSet();
    this.column.scan(this.clause.vector, docs, view.budget, (doc, lower, upper) => {
      if (upper <= radius) found.add(doc);
      else if (lower <= radius) undecided.add(doc);
    });
    const open = undecided.deleteAll(found).toArray();
    view.prefetch(open);
    for (const doc of open) if (this.distanceOf(doc) <= radius) found.add(doc);
    return found;
  }

  /** Returns the `k` nearest documents among `docs`, nearest first. */
  nearest(docs: Int32Array, k: number): number[] {
    const { view } = this;
    if (k === 0) return [];
    const candidates = this.candidates(docs, k);
    view.prefetch(candidates);
    const order = (one: number, other: number): number =>
      this.distanceOf(one) - this.distanceOf(other) || view.documents.compare(one, other);
    const best = new TopK(k, order, view.budget);
    for (const doc of candidates) best.add(doc);
    return best.sorted();
  }

  /**
   * The documents that may be among the k nearest: those whose lower bound does not exceed the k-th
   * smallest upper bound.
   */
  private candidates(docs: Int32Array, k: number): Int32Array {
    const { view } = this;
    const { budget } = view;
    const lowerBounds: Bounded[] = [];
    // A document with several vectors must count only once towards the k upper bounds.
    const upperBounds = new Map<number, number>();
    let cutoff = Infinity;
    const tighten = (): void => {
      budget.pay(upperBounds.size * price.search);
      cutoff = Float64Array.from(upperBounds.values()).sort()[k - 1] ?? Infinity;
      for (const [doc, bound] of upperBounds) if (bound > cutoff) upperBounds.delete(doc);
    };
    let sizeMax = 2 * k + 16;
    this.column.scan(this.clause.vector, docs, budget, (doc, lower, upper) => {
      if (lower > cutoff) return;
      budget.pay(price.search);
      lowerBounds.push({ doc, bound: lower });
      if (upper >= Math.min(cutoff, upperBounds.get(doc) ?? Infinity)) return;
      if (upperBounds.set(doc, upper).size < sizeMax) return;
      tighten();
      sizeMax = 2 * upperBounds.size + 16;
    });
    tighten();
    const candidates = view.newSet();
    for (const { doc, bound } of lowerBounds) if (bound <= cutoff) candidates.add(doc);
    return candidates.toArray();
  }
}
