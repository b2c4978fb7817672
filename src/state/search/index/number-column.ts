/**
 * The values of one NUMERIC or GEO field, by document id. A range query is a pass over the column,
 * which needs no tree to be maintained and takes about two milliseconds per million documents.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import type { Budget } from "../../keyspace/budget.ts";
import type { BlockAllocator } from "../structures/block-allocator.ts";
import { IntLists } from "../structures/int-lists.ts";
import type { MemoryMeter } from "../structures/memory-meter.ts";

/** Tests the value that starts at `numbers[at]`. */
export type ValueTest = (numbers: Float64Array, at: number) => boolean;

export class NumberColumn {
  /** The numbers in one value: 1, or 2 for a point. */
  private readonly width: number;
  private readonly meter: MemoryMeter;
  /** The first value of each document, or NaN if it has none. */
  private first = new Float64Array(0);
  /** The further values of multi-valued documents, with two words for each double. */
  private readonly others: IntLists;

  constructor(blocks: BlockAllocator, width: number) {
    this.width = width;
    this.meter = blocks.meter;
    this.others = new IntLists(blocks);
  }

  /** The first number of a document, or null if it has none. */
  firstOf(doc: number): number | null {
    const value = this.first[doc * this.width];
    return value === undefined || Number.isNaN(value) ? null : value;
  }

  add(doc: number, numbers: readonly number[]): void {
    const { width } = this;
    assert(numbers.length % width === 0, "a point has only one coordinate");
    this.first = this.meter.grow(this.first, (doc + 1) * width, Number.NaN);
    for (let n = 0; n < Math.min(width, numbers.length); n++)
      this.first[doc * width + n] = numbers[n];
    if (numbers.length > width)
      this.others.set(doc, new Int32Array(Float64Array.from(numbers.slice(width)).buffer));
  }

  remove(doc: number): void {
    this.first.fill(Number.NaN, doc * this.width, (doc + 1) * this.width);
    this.others.resize(doc, 0);
  }

  /**
   * True if any value of the document passes the test, which must reject NaN. The caller pays for
   * the first value. @throws OverBudget
   */
  some(doc: number, test: ValueTest, budget: Budget): boolean {
    const { width, first, others } = this;
    if ((doc + 1) * width > first.length) return false;
    if (test(first, doc * width)) return true;
    if (others.length(doc) === 0) return false;
    budget.pay(100 + others.length(doc) * width * width);
    const numbers = new Float64Array(others.view(doc).slice().buffer);
    for (let at = 0; at < numbers.length; at += width) if (test(numbers, at)) return true;
    return false;
  }
}
