/**
 * Finds the positions of a query's words in a document. The index keeps the term ids of each
 * document in order, so no document has to be read. As in Redis, the positions continue from each
 * TEXT field to the next one in the schema.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import { valueBoundary } from "../index/inverted-index.ts";
import type { Field } from "../schema/schema.ts";
import type { IndexView } from "./index-view.ts";
import type { FieldTerms } from "./term-expansion.ts";

/** The number of unused positions between two values of a field. */
const valueGap = 99;
/** The cost of looking up one word of a document. */
const wordUnits = 4;
/** The heap memory of the list of operands for one term. */
const termBytes = 256;
/** The number of slots in the filter of terms, minus one. */
const filterMask = 255;

export class WordPositions {
  private readonly view: IndexView;
  private readonly operandCount: number;
  /** For each field and term: the operands that the term satisfies. */
  private readonly operandsByTerm = new Map<Field, Map<number, number[]>>();
  /** A term whose slot is 0 satisfies no operand. That is true of most words of a document. */
  private readonly filter = new Uint8Array(filterMask + 1);
  /** The TEXT fields from the first to the last one that has a term. */
  private readonly fields: readonly Field[];

  /** @param operands - Each is a set of terms. @throws OverBudget */
  constructor(view: IndexView, operands: readonly (readonly FieldTerms[])[]) {
    const { operandsByTerm } = this;
    for (const [operand, fields] of operands.entries())
      for (const { field, terms } of fields) {
        view.budget.pay(terms.length * price.kept);
        view.budget.hold(terms.length * termBytes);
        const byTerm = operandsByTerm.getOrInsertComputed(field, () => new Map<number, number[]>());
        for (const term of terms) {
          byTerm.getOrInsert(term, []).push(operand);
          this.filter[term & filterMask] = 1;
        }
      }
    const { textFields } = view.schema;
    const isUsed = (field: Field): boolean => operandsByTerm.has(field);
    view.budget.pay(textFields.length * price.visit);
    this.view = view;
    this.operandCount = operands.length;
    this.fields = textFields.slice(
      textFields.findIndex(isUsed),
      textFields.findLastIndex(isUsed) + 1,
    );
  }

  /** The ascending positions of each operand. The price includes comparing them. */
  in(doc: number): number[][] {
    const { operandCount, filter } = this;
    const { index, budget } = this.view;
    budget.pay(operandCount * price.visit);
    const lists: number[][] = [];
    for (let n = 0; n < operandCount; n++) lists.push([]);
    let position = 0;
    for (const field of this.fields) {
      const byTerm = this.operandsByTerm.get(field);
      const sequences = index.of(field).inverted?.sequences;
      const length = sequences?.length(doc) ?? 0;
      budget.pay(price.visit + length * wordUnits);
      if (!sequences || length === 0) continue;
      const page = sequences.page(doc);
      for (let at = sequences.start(doc), end = at + length; at < end; at++) {
        const term = page[at];
        position += term === valueBoundary ? valueGap : 1;
        if (filter[term & filterMask] === 0) continue;
        const operands = byTerm?.get(term);
        if (operands === undefined) continue;
        budget.pay(operands.length * (price.visit + operandCount));
        for (const operand of operands) lists[operand].push(position);
      }
    }
    return lists;
  }
}
