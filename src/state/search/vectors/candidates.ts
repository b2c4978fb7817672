/**
 * Collects the documents that a scan cannot rule out, from the bounds of their distances.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import { BitSet } from "../structures/bit-set.ts";

/** What a search asks for: the k nearest documents, or those within a radius. */
export type VectorGoal = { readonly k: number } | { readonly radius: number };

export interface Candidates {
  /** A vector whose lower bound exceeds this distance is of no interest. It never rises. */
  readonly cutoff: number;
  /** The units of work for one call of `add`. */
  readonly units: number;
  /** Records that the distance of one of a document's vectors lies between the bounds. */
  add(doc: number, lower: number, upper: number): void;
  /** Forgets all other documents, and accepts every id below the set's capacity afterwards. */
  retain(docs: BitSet): void;
  /**
   * Returns the documents that may be part of the result, and those among them that certainly are.
   * Null if the cutoff was set by documents that have been forgotten, so that some may be missing.
   */
  finish(): { readonly possible: BitSet; readonly certain: BitSet } | null;
}

export function candidatesFor(goal: VectorGoal, capacity: number): Candidates {
  return "k" in goal ? new Nearest(goal.k, capacity) : new InRange(goal.radius, capacity);
}

class InRange implements Candidates {
  readonly cutoff: number;
  readonly units = 2;
  private possible: BitSet;
  private certain: BitSet;

  constructor(radius: number, capacity: number) {
    this.cutoff = radius;
    this.possible = new BitSet(capacity);
    this.certain = new BitSet(capacity);
  }

  add(doc: number, _lower: number, upper: number): void {
    this.possible.add(doc);
    if (upper <= this.cutoff) this.certain.add(doc);
  }

  retain(docs: BitSet): void {
    this.possible = docs.copy().retainAll(this.possible);
    this.certain = docs.copy().retainAll(this.certain);
  }

  finish() {
    return { possible: this.possible, certain: this.certain };
  }
}

/** A document may be among the k nearest unless its lower bound exceeds k upper bounds. */
class Nearest implements Candidates {
  cutoff = Infinity;
  readonly units = 2 * price.search;
  private readonly k: number;
  private capacity: number;
  private lowerBounds: { readonly doc: number; readonly bound: number }[] = [];
  /** A document with several vectors must count only once. */
  private readonly upperBounds = new Map<number, number>();
  private sizeMax: number;

  constructor(k: number, capacity: number) {
    this.k = k;
    this.capacity = capacity;
    this.sizeMax = 2 * k;
  }

  add(doc: number, lower: number, upper: number): void {
    const { upperBounds } = this;
    this.lowerBounds.push({ doc, bound: lower });
    if (upper > Math.min(this.cutoff, upperBounds.get(doc) ?? Infinity)) return;
    if (upperBounds.set(doc, upper).size >= this.sizeMax) this.tighten();
  }

  private tighten(): void {
    const { upperBounds } = this;
    this.cutoff = Float64Array.from(upperBounds.values()).sort()[this.k - 1] ?? this.cutoff;
    for (const [doc, bound] of upperBounds) if (bound > this.cutoff) upperBounds.delete(doc);
    this.sizeMax = 2 * Math.max(this.k, upperBounds.size);
  }

  retain(docs: BitSet): void {
    this.capacity = docs.capacity;
    this.lowerBounds = this.lowerBounds.filter(({ doc }) => docs.has(doc));
    for (const doc of this.upperBounds.keys()) if (!docs.has(doc)) this.upperBounds.delete(doc);
  }

  finish() {
    if (this.cutoff < Infinity && this.upperBounds.size < this.k) return null;
    this.tighten();
    const possible = new BitSet(this.capacity);
    for (const { doc, bound } of this.lowerBounds) if (bound <= this.cutoff) possible.add(doc);
    return { possible, certain: new BitSet() };
  }
}
