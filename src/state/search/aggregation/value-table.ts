/**
 * Assigns dense ids to tuples of values, for GROUPBY and for the reducers that remove duplicates.
 * It is not a Map, because V8 hashes only the length of a long string, so clients could choose
 * values that collide.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import type { HashSecret } from "../../keyspace/pages/hash.ts";
import type { Scalar } from "../expressions/values.ts";
import { BlockAllocator } from "../structures/block-allocator.ts";
import { Dictionary } from "../structures/dictionary.ts";
import { MemoryMeter } from "../structures/memory-meter.ts";

const lookupUnits = 40;

export class ValueTable {
  private readonly dictionary: Dictionary;
  private readonly budget: Budget;

  constructor(secret: HashSecret, budget: Budget) {
    const meter = new MemoryMeter();
    meter.approve = (bytes) => budget.hold(bytes);
    this.dictionary = new Dictionary(new BlockAllocator(meter), secret);
    this.budget = budget;
  }

  /** The number of distinct tuples so far. It is also the id that the next new one gets. */
  get size(): number {
    return this.dictionary.ids.size;
  }

  /** @throws OverBudget */
  idOf(tuple: readonly Scalar[]): number {
    const { budget, size } = this;
    let text = "";
    for (const value of tuple) {
      budget.pay(lookupUnits + (typeof value === "string" ? value.length : 0));
      text += typeof value === "string" ? `${value.length}:${value}` : `${value};`;
    }
    // The lookup joins the parts of the text, and converts it to bytes.
    budget.holdBriefly(2 * text.length);
    const id = this.dictionary.addText(text);
    if (id === size) budget.pay(price.kept);
    return id;
  }

  /** Adds a tuple. @returns true if it is new. */
  add(tuple: readonly Scalar[]): boolean {
    const { size } = this;
    return this.idOf(tuple) === size;
  }
}
