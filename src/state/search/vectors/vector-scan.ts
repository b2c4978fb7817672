/**
 * One pass over the vectors of a set of documents, which bounds their distances from a query. It
 * proceeds page by page, so it can run in the background while the index changes. Hazard: its
 * findings may then describe vectors that no longer exist, so a query must call `update` first.
 * See docs/design/search.md#vectors.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { type Candidates, candidatesFor, type VectorGoal } from "./candidates.ts";
import { portableKernels } from "./kernels.ts";
import { rotatedLength } from "./rotation.ts";
import { SignQuery } from "./sign-codes.ts";
import { pagesPerCenter, type VectorColumn } from "./vector-column.ts";
import { noDocument, PageQuery, type VectorPage } from "./vector-page.ts";

export interface ScanRequest {
  readonly column: VectorColumn;
  /** Has passed through `normalize`. */
  readonly vector: Float64Array;
  readonly goal: VectorGoal;
  /** See `KnnClause.effort`. */
  readonly effort: number;
}

/** A field with at most this many vectors is always searched exactly. */
const exactRowsMax = 10_000;
/** The signs of a whole page are read, which is slower than bytes for a more selective filter. */
const screenedShareMin = 1 / 16;

/** The cost of a page, of testing a row against the filter, and of bounding a row's distance. */
const pageUnits = 100;
const filterUnits = 1 / 2;
const rowUnits = 3;
/** The cost of preparing the query for a center, per dimension. */
const centerUnits = 8;
/** The cost of one dimension of a row, as a byte and as a sign. */
const nativeUnits = { byte: 1 / 32, sign: 1 / 256 };
const portableUnits = { byte: 1 / 3, sign: 1 / 24 };

/** The estimation error that an approximate search allows for, in standard deviations. */
const deviationsFor = (effort: number): number => 0.5 + Math.log10(effort);

export class VectorScan {
  readonly request: ScanRequest;
  /** The approximate memory of the scan. */
  readonly bytes: number;
  /** The units of work so far. */
  units = 0;
  /** The least work that the current pass takes. */
  expectedUnits = 0;
  /** A scan in the background stops when `units` exceeds this. */
  unitsMax = Infinity;
  private readonly candidates: Candidates;
  /** The cost of one row, as bytes and as signs. */
  private readonly byteUnits: number;
  private readonly signUnits: number;
  /** The documents that the candidates cover once the pass is complete, and as of which version. */
  private docs: BitSet;
  private version: number;
  private pass: { docs: BitSet; pages: Iterator<VectorPage, undefined>; query: PageQuery } | null;

  /** @param docs - Documents that have a vector. The scan keeps the set, so it must not change. */
  constructor(request: ScanRequest, docs: BitSet) {
    const { kernels, options, version } = request.column;
    const { byte, sign } = kernels === portableKernels ? portableUnits : nativeUnits;
    this.request = request;
    this.bytes = docs.capacity / 2 + 32 * (request.column.rowsPerPage + options.dimensions);
    this.candidates = candidatesFor(request.goal, docs.capacity);
    this.byteUnits = rowUnits + byte * options.dimensions;
    this.signUnits = filterUnits + sign * rotatedLength(options.dimensions);
    this.docs = docs;
    this.version = version;
    this.pass = this.passOver(docs);
  }

  private passOver(docs: BitSet) {
    const { column, vector, effort, goal } = this.request;
    const count = docs.count();
    const rows = count * column.rowsPerDocument;
    const pages = rows < 4 * column.pages.length ? column.pagesOf(docs.toArray()) : column.pages;
    const pageRows = pages.length * column.rowsPerPage;
    const isApproximate =
      effort < Infinity && column.size > exactRowsMax && rows > column.size * screenedShareMin;
    const signs = isApproximate ? new SignQuery(vector.length, deviationsFor(effort)) : null;
    const preparing = vector.length * centerUnits * Math.ceil(pages.length / pagesPerCenter);
    const scanning = signs
      ? pageRows * this.signUnits
      : pageRows * filterUnits + rows * this.byteUnits;
    const collected = "k" in goal ? Math.min(rows, goal.k * column.rowsPerDocument) : 0;
    this.expectedUnits = Math.round(preparing + scanning + collected * this.candidates.units);
    this.units += docs.capacity / 8 + column.pages.length + column.rowsPerPage;
    return { docs, pages: pages.values(), query: new PageQuery(vector, column, signs) };
  }

  /** True if the scan is complete or has used up its `unitsMax`. */
  get hasStopped(): boolean {
    return this.pass === null || this.units > this.unitsMax;
  }

  /** Scans the next page. @returns the units of work. */
  step(): number {
    const before = this.units;
    const { pass } = this;
    if (pass === null) return 0;
    const page = pass.pages.next().value;
    if (page === undefined) this.pass = null;
    else this.scanPage(page, pass.docs, pass.query);
    return this.units - before;
  }

  private scanPage(page: VectorPage, docs: BitSet, query: PageQuery): void {
    const { candidates } = this;
    const { rows, lower, upper } = query;
    if (query.center !== page.center) {
      query.prepare(page.center);
      this.units += page.center.length * centerUnits;
    }
    const count = this.listRows(page, docs, query);
    this.units += pageUnits + count * this.byteUnits;
    if (count > 0) page.estimate(query, count);
    for (let n = 0, { cutoff } = candidates; n < count; n++) {
      if (lower[n] > cutoff) continue;
      candidates.add(page.docs[rows[n]], lower[n], upper[n]);
      cutoff = candidates.cutoff;
      this.units += candidates.units;
    }
  }

  /** Lists the rows whose bytes must be read. @returns their number. */
  private listRows(page: VectorPage, docs: BitSet, query: PageQuery): number {
    const { rows, signs, kernels } = query;
    const { capacity } = docs;
    const screened =
      signs && page.signs?.screen(signs, this.candidates.cutoff - query.own, kernels, rows);
    const end = screened ?? rows.length;
    this.units += end * filterUnits + (signs === null ? 0 : rows.length * this.signUnits);
    let count = 0;
    for (let n = 0; n < end; n++) {
      const row = signs === null ? n : rows[n];
      const doc = page.docs[row];
      if (doc !== noDocument && doc < capacity && docs.has(doc)) rows[count++] = row;
    }
    return count;
  }

  /** Completes the pass. @throws OverBudget */
  private complete(budget: Budget): void {
    while (this.pass !== null) budget.pay(this.step());
  }

  /**
   * Adapts a scan that has run in the background to the current index: it forgets the documents
   * that have changed or left the set, and begins a pass over those that it does not cover.
   * @param docs - As for the constructor.
   * @throws OverBudget
   */
  update(docs: BitSet, budget: Budget): void {
    const { column } = this.request;
    budget.pay(this.units);
    this.complete(budget);
    const unchanged = docs.copy().retainAll(this.docs);
    column.deleteAddedSince(this.version, unchanged);
    this.candidates.retain(unchanged);
    this.docs = docs;
    this.version = column.version;
    this.pass = this.passOver(docs.copy().deleteAll(unchanged));
  }

  /** Completes the scan. See `Candidates.finish`. @throws OverBudget */
  finish(budget: Budget): ReturnType<Candidates["finish"]> {
    this.complete(budget);
    return this.candidates.finish();
  }
}
