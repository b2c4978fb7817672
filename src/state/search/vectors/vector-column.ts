/**
 * The vectors of one field, with one byte per dimension, and for HNSW also with one bit per
 * dimension. A JSON document may have several vectors, and its distance is that of the nearest one.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { VectorOptions } from "../schema/definition.ts";
import type { BitSet } from "../structures/bit-set.ts";
import { IdPool } from "../structures/id-pool.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";
import type { VectorKernels } from "./kernels.ts";
import { noDocument, type PageLayout, VectorPage } from "./vector-page.ts";

const pageBytes = 256 * 1024;
/** A query is prepared again for each center, so up to this many pages share one. */
export const pagesPerCenter = 32;
const noRow = -1;

export class VectorColumn implements PageLayout {
  readonly options: VectorOptions;
  readonly kernels: VectorKernels;
  readonly rowsPerPage: number;
  readonly pages: VectorPage[] = [];
  /** The number of documents that have been added so far, including those that were replaced. */
  version = 0;
  private documentCount = 0;
  private readonly meter: MemoryMeter;
  private readonly bytesPerRow: number;
  private readonly rows: IdPool;
  /** The rows of a document form a linked list. */
  private firstRow = new Int32Array(0);
  private nextRow = new Int32Array(0);
  /** The sum of the vectors since the last center was chosen. Their mean is the next center. */
  private sum: Float64Array | null = null;
  private summed = 0;

  constructor(options: VectorOptions, meter: MemoryMeter, kernels: VectorKernels) {
    this.options = options;
    this.meter = meter;
    this.kernels = kernels;
    this.bytesPerRow = VectorPage.bytesPerRow(options);
    this.rowsPerPage = Math.max(32, Math.floor(pageBytes / this.bytesPerRow));
    this.rows = new IdPool(meter);
  }

  get bytes(): number {
    return this.pages.length * this.rowsPerPage * this.bytesPerRow;
  }

  /** The number of vectors. */
  get size(): number {
    return this.rows.size;
  }

  /** The average number of vectors in a document. */
  get rowsPerDocument(): number {
    return this.rows.size / this.documentCount || 0;
  }

  /** @param vectors - At least one. They must have passed through `normalize`. */
  add(doc: number, vectors: readonly Float64Array[]): void {
    const { meter, rowsPerPage } = this;
    this.firstRow = meter.grow(this.firstRow, doc + 1, noRow);
    assert(this.firstRow[doc] === noRow, "a document still has its old vectors");
    this.documentCount++;
    this.version++;
    for (const vector of vectors) {
      assert(vector.length === this.options.dimensions, "a vector has the wrong dimension");
      // Only released rows count as free, because a rebuild would allocate the others again.
      if (this.rows.size < this.rows.end) meter.freeBytes -= this.bytesPerRow;
      const row = this.rows.take();
      this.nextRow = meter.grow(this.nextRow, row + 1);
      this.nextRow[row] = this.firstRow[doc];
      this.firstRow[doc] = row;
      this.pageFor(row, vector).put(row % rowsPerPage, doc, vector, this.version);
    }
  }

  /** @param doc - A document that has been added. */
  remove(doc: number): void {
    const { pages, rowsPerPage } = this;
    for (let row = this.firstRow[doc]; row !== noRow; row = this.nextRow[row]) {
      const { docs } = pages[Math.floor(row / rowsPerPage)];
      assert(docs[row % rowsPerPage] === doc, "a removed vector belongs to another document");
      docs[row % rowsPerPage] = noDocument;
      this.rows.release(row);
      this.meter.freeBytes += this.bytesPerRow;
    }
    this.firstRow[doc] = noRow;
    this.documentCount--;
  }

  private pageFor(row: number, vector: Float64Array): VectorPage {
    const { pages, rowsPerPage, meter } = this;
    if (this.sum === null) meter.reserve(vector.byteLength);
    this.sum ??= new Float64Array(vector.length);
    const { sum } = this;
    for (let n = 0; n < sum.length; n++) sum[n] += vector[n];
    this.summed++;
    if (row === pages.length * rowsPerPage) {
      meter.reserve(rowsPerPage * this.bytesPerRow);
      pages.push(new VectorPage(this.nextCenter(sum), this));
    }
    return pages[Math.floor(row / rowsPerPage)];
  }

  /** The first center is only the first vector, so the second page already gets a new one. */
  private nextCenter(sum: Float64Array): Float64Array {
    const { pages } = this;
    if (pages.length > 1 && pages.length % pagesPerCenter !== 0)
      return pages[pages.length - 1].center;
    this.meter.reserve(sum.byteLength);
    const center = sum.map((total) => total / this.summed);
    sum.fill(0);
    this.summed = 0;
    return center;
  }

  /** The pages that hold the vectors of the given documents, in ascending order. */
  pagesOf(docs: Int32Array): VectorPage[] {
    const { firstRow, nextRow, rowsPerPage } = this;
    const isUsed = new Uint8Array(this.pages.length);
    for (const doc of docs)
      for (let row = firstRow[doc]; row !== noRow; row = nextRow[row])
        isUsed[Math.floor(row / rowsPerPage)] = 1;
    return this.pages.filter((_, page) => isUsed[page] === 1);
  }

  /** Removes from `docs` the documents that have been added since the column had this version. */
  deleteAddedSince(version: number, docs: BitSet): void {
    for (const page of this.pages) {
      if (page.version <= version) continue;
      for (let row = 0; row < this.rowsPerPage; row++)
        if (page.versions[row] > version && page.docs[row] !== noDocument)
          docs.delete(page.docs[row]);
    }
  }
}
