/**
 * Nearest-neighbour and range search for one query vector, by filtering and refining. A scan of the
 * quantized vectors bounds the distances. Only the documents for which these bounds leave the
 * answer open are read, and their distances are computed from the original vectors.
 * @module
 */
import { isDeepStrictEqual } from "node:util";
import { StrongroomError } from "../../../base/errors.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { vectorsOf } from "../documents/field-values.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { TopK } from "../structures/top-k.ts";
import type { VectorGoal } from "../vectors/candidates.ts";
import { distanceOf } from "../vectors/distance.ts";
import type { VectorColumn } from "../vectors/vector-column.ts";
import { type ScanRequest, VectorScan } from "../vectors/vector-scan.ts";
import type { IndexView } from "./index-view.ts";
import type { VectorClause } from "./syntax-tree.ts";

/**
 * The query needs a scan that should run in the background. The engine repeats the query after the
 * scan, and replies with this error only if too many scans are waiting.
 */
export class ScanPending extends CommandError {
  readonly scan: VectorScan;

  constructor(scan: VectorScan) {
    super(`ERR ${new StrongroomError("SEARCH_OVERLOADED").explain()}`);
    this.scan = scan;
  }
}

/** A scan of less work (about 2 ms) is not worth a second attempt of its query. */
const backgroundUnitsMin = 400_000;

function isSameRequest(one: ScanRequest, other: ScanRequest): boolean {
  if (one.column !== other.column || one.effort !== other.effort) return false;
  return isDeepStrictEqual([one.goal, one.vector], [other.goal, other.vector]);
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

  /** The approximate memory of the query vector and of the distances that are known. */
  get bytes(): number {
    return this.clause.vector.byteLength + 48 * this.distances.size;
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

  /**
   * Returns the documents among `docs` whose distance is at most `radius`.
   * @throws ScanPending, OverBudget
   */
  inRange(docs: BitSet, radius: number): BitSet {
    const { view } = this;
    const { possible, certain } = this.scan(docs, { radius }, Infinity);
    const found = view.newSet().addAll(certain);
    const open = possible.copy().deleteAll(certain).toArray();
    view.prefetch(open);
    for (const doc of open) if (this.distanceOf(doc) <= radius) found.add(doc);
    return found;
  }

  /**
   * Returns the `k` nearest documents among `docs`, nearest first.
   * @param effort - See `KnnClause.effort`.
   * @throws ScanPending, OverBudget
   */
  nearest(docs: BitSet, k: number, effort: number): number[] {
    const { view } = this;
    if (k === 0) return [];
    const candidates = this.scan(docs, { k }, effort).possible.toArray();
    view.prefetch(candidates);
    const order = (one: number, other: number): number =>
      this.distanceOf(one) - this.distanceOf(other) || view.documents.compare(one, other);
    const best = new TopK(k, order, view.budget);
    for (const doc of candidates) best.add(doc);
    return best.sorted();
  }

  private scan(filtered: BitSet, goal: VectorGoal, effort: number) {
    const { view, clause, column } = this;
    const { budget, scans } = view;
    const request = { column, vector: clause.vector, goal, effort };
    const docs = view.newSet().addAll(filtered).retainAll(view.index.of(clause.field).withVectors);
    const earlier = scans?.find((scan) => isSameRequest(scan.request, request));
    if (earlier?.hasStopped === false) throw new ScanPending(earlier);
    budget.hold(earlier?.bytes ?? 0);
    earlier?.update(docs, budget);
    // Without a result, too many neighbours have changed. Another wait might end the same way.
    const result = earlier?.finish(budget);
    if (result) return result;
    const scan = new VectorScan(request, docs);
    budget.pay(scan.units);
    budget.need(scan.expectedUnits, 0);
    // A second attempt repeats the work so far, so the scan must take longer than that.
    const isLong = scan.expectedUnits > Math.max(backgroundUnitsMin, budget.used);
    if (scans === null || earlier !== undefined || !isLong)
      return scan.finish(budget) as NonNullable<typeof result>;
    scan.unitsMax = budget.left;
    scans.push(scan);
    throw new ScanPending(scan);
  }
}
