/**
 * The vectors of one field, with one byte per dimension. A scan gives a lower and an upper bound
 * for each document's distance, so a query has to read the exact vectors of only a few documents.
 * A JSON document may have several vectors, and its distance is that of the nearest one.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import type { VectorOptions } from "../schema/definition.ts";
import { BitSet } from "../structures/bit-set.ts";
import { IdPool } from "../structures/id-pool.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";
import { type DotProducts, portableDotProducts } from "./quantization.ts";
import { PageScan, VectorPage } from "./vector-page.ts";

/**
 * Receives bounds for the distance of one vector of a document. The exact distance lies between
 * them.
 */
type BoundsVisitor = (doc: number, lower: number, upper: number) => void;

const pageBytes = 256 * 1024;
const noRow = -1;
/** The cost of a row without its elements, and of an element with and without the addon. */
const rowUnits = 6;
const nativeElementUnits = 1 / 32;
const portableElementUnits = 1 / 3;
/** The cost of preparing the query for a page, per dimension. */
const queryElementUnits = 2;

export class VectorColumn {
  readonly options: VectorOptions;
  private readonly meter: MemoryMeter;
  private readonly dotProducts: DotProducts;
  private readonly rowsPerPage: number;
  private readonly pages: VectorPage[] = [];
  private readonly rows: IdPool;
  /** The rows of a document form a linked list. */
  private firstRow = new Int32Array(0);
  private nextRow = new Int32Array(0);
  private docOfRow = new Int32Array(0);
  /** The sum of the vectors since the last page was created. Their mean is the next center. */
  private sum: Float64Array | null = null;
  private summed = 0;

  constructor(options: VectorOptions, meter: MemoryMeter, dotProducts: DotProducts) {
    this.options = options;
    this.meter = meter;
    this.dotProducts = dotProducts;
    this.rowsPerPage = Math.max(32, Math.floor(pageBytes / this.bytesPerRow));
    this.rows = new IdPool(meter);
  }

  private get bytesPerRow(): number {
    return VectorPage.bytesPerRow(this.options.dimensions);
  }

  get bytes(): number {
    return this.pages.length * this.rowsPerPage * this.bytesPerRow;
  }

  has(doc: number): boolean {
    return doc < this.firstRow.length && this.firstRow[doc] !== noRow;
  }

  /** @param vectors - Must have passed through `normalize`. */
  add(doc: number, vectors: readonly Float64Array[]): void {
    const { meter, rowsPerPage } = this;
    this.firstRow = meter.grow(this.firstRow, doc + 1, noRow);
    for (const vector of vectors) {
      const row = this.rows.take();
      this.nextRow = meter.grow(this.nextRow, row + 1);
      this.docOfRow = meter.grow(this.docOfRow, row + 1);
      this.nextRow[row] = this.firstRow[doc];
      this.firstRow[doc] = row;
      this.docOfRow[row] = doc;
      this.pageFor(row, vector).put(row % rowsPerPage, vector);
      meter.freeBytes -= this.bytesPerRow;
    }
  }

  remove(doc: number): void {
    if (!this.has(doc)) return;
    for (let row = this.firstRow[doc]; row !== noRow; row = this.nextRow[row]) {
      this.rows.release(row);
      this.meter.freeBytes += this.bytesPerRow;
    }
    this.firstRow[doc] = noRow;
  }

  private pageFor(row: number, vector: Float64Array): VectorPage {
    const { pages, rowsPerPage, meter } = this;
    this.sum ??= new Float64Array(vector.length);
    const { sum } = this;
    for (let n = 0; n < sum.length; n++) sum[n] += vector[n];
    this.summed++;
    if (row === pages.length * rowsPerPage) {
      const center = sum.map((total) => total / this.summed);
      pages.push(new VectorPage(center, rowsPerPage, this.options.metric === "L2"));
      meter.bytes += rowsPerPage * this.bytesPerRow + center.byteLength;
      meter.freeBytes += rowsPerPage * this.bytesPerRow;
      sum.fill(0);
      this.summed = 0;
    }
    return pages[Math.floor(row / rowsPerPage)];
  }

  /**
   * Visits every vector of the given documents.
   * @param query - Must have passed through `normalize`.
   * @throws OverBudget
   */
  scan(query: Float64Array, docs: Int32Array, budget: Budget, visit: BoundsVisitor): void {
    const { rowsPerPage, docOfRow } = this;
    const isNative = this.dotProducts !== portableDotProducts;
    const elementUnits = isNative ? nativeElementUnits : portableElementUnits;
    const rows = this.rowsOf(docs, budget);
    const scan = new PageScan(query, rowsPerPage, this.dotProducts);
    for (let next = 0; next < rows.length; ) {
      const page = Math.floor(rows[next] / rowsPerPage);
      const first = page * rowsPerPage;
      for (scan.count = 0; next < rows.length && rows[next] < first + rowsPerPage; next++)
        scan.rows[scan.count++] = rows[next] - first;
      budget.pay(query.length * (queryElementUnits + scan.count * elementUnits));
      this.pages[page].estimate(scan);
      for (let n = 0; n < scan.count; n++)
        visit(docOfRow[first + scan.rows[n]], scan.lower[n], scan.upper[n]);
    }
  }

  /** The rows of the documents in ascending order, so that each page is visited once. */
  private rowsOf(docs: Int32Array, budget: Budget): Int32Array {
    const { firstRow, nextRow } = this;
    const rows = new BitSet(this.rows.end);
    let count = 0;
    for (let n = 0; n < docs.length && docs[n] < firstRow.length; n++)
      for (let row = firstRow[docs[n]]; row !== noRow; row = nextRow[row], count++) rows.add(row);
    budget.pay(docs.length + count * rowUnits + (this.rows.end >> 5) + this.rowsPerPage);
    return rows.toArray();
  }
}
