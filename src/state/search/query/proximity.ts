/**
 * Checks the positions of words, for phrases and for SLOP and INORDER. The index keeps the term ids
 * of each document in order, so no document has to be read.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import { valueBoundary } from "../index/inverted-index.ts";
import type { Field } from "../schema/schema.ts";
import type { IndexView } from "./index-view.ts";
import {
  childrenOf,
  isTextNode,
  type Proximity,
  type QueryNode,
  type TermsNode,
} from "./syntax-tree.ts";
import type { FieldTerms, TermExpander } from "./term-expansion.ts";

/**
 * The distance between two fields, and between two values of a field. Redis uses 100 for values.
 */
const gap = 100;
/** The cost of looking up one word of a document. */
const wordUnits = 4;
/** The heap memory of the list of operands for one term. */
const termBytes = 256;

/** True if one position can be chosen from each list, in ascending order and close enough. */
function fitsInOrder(lists: readonly number[][], slop: number): boolean {
  const next = lists.map(() => 0);
  for (const first of lists[0]) {
    let last = first;
    for (let n = 1; n < lists.length; n++) {
      while (next[n] < lists[n].length && lists[n][next[n]] <= last) next[n]++;
      if (next[n] === lists[n].length) return false;
      last = lists[n][next[n]];
    }
    if (last - first + 1 - lists.length <= slop) return true;
  }
  return false;
}

/** The same in any order. It slides a window by advancing the list with the lowest position. */
function fitsInAnyOrder(lists: readonly number[][], slop: number): boolean {
  const next = lists.map(() => 0);
  for (;;) {
    let lowest = 0;
    let last = 0;
    for (let n = 0; n < lists.length; n++) {
      if (next[n] === lists[n].length) return false;
      if (lists[n][next[n]] < lists[lowest][next[lowest]]) lowest = n;
      last = Math.max(last, lists[n][next[n]]);
    }
    if (last - lists[lowest][next[lowest]] + 1 - lists.length <= slop) return true;
    next[lowest]++;
  }
}

/** Adds the text clauses in a node to `found`. @returns false if it has clauses of other kinds. */
function collectText(node: QueryNode, found: TermsNode[], budget: Budget): boolean {
  budget.pay(price.visit);
  if (node.kind === "not" || node.kind === "optional") return false;
  if (isTextNode(node)) found.push(node);
  const children = childrenOf(node);
  if (children.length === 0) return isTextNode(node);
  return children.every((child) => collectText(child, found, budget));
}

/**
 * Lists the operands of an intersection that have positions, each as its text clauses. Nested
 * intersections are flattened.
 */
function operandsOf(root: QueryNode, budget: Budget): TermsNode[][] {
  const operands: TermsNode[][] = [];
  const visit = (node: QueryNode): void => {
    const clauses: TermsNode[] = [];
    budget.pay(price.visit);
    if (node.kind === "and" || node.kind === "weighted") childrenOf(node).forEach(visit);
    else if (collectText(node, clauses, budget)) operands.push(clauses);
  };
  visit(root);
  return operands;
}

export class ProximityCheck {
  private readonly view: IndexView;
  private readonly proximity: Proximity;
  private readonly operandCount: number;
  /** For each field in schema order, and for each term: the operands that the term satisfies. */
  private readonly operandsByTerm: [Field, Map<number, number[]>][];

  /** @param node - The intersection. @throws OverBudget */
  constructor(view: IndexView, expander: TermExpander, node: QueryNode, proximity: Proximity) {
    const termsIn = (clause: TermsNode): readonly FieldTerms[] => {
      view.budget.pay(price.search);
      return expander.expand(clause).fields;
    };
    const operands = operandsOf(node, view.budget);
    const byField = new Map<Field, Map<number, number[]>>();
    for (const [operand, clauses] of operands.entries())
      for (const { field, terms } of clauses.flatMap(termsIn)) {
        view.budget.pay(terms.length * price.kept);
        view.budget.hold(terms.length * termBytes);
        const byTerm = byField.get(field) ?? new Map<number, number[]>();
        byField.set(field, byTerm);
        for (const term of terms) {
          if (!byTerm.has(term)) byTerm.set(term, []);
          byTerm.get(term)?.push(operand);
        }
      }
    this.view = view;
    this.proximity = proximity;
    this.operandCount = operands.length;
    this.operandsByTerm = [...byField].sort(([one], [other]) => one.position - other.position);
  }

  /** @throws OverBudget */
  holdsFor(doc: number): boolean {
    const { operandCount } = this;
    const { index, budget } = this.view;
    if (operandCount < 2) return true;
    budget.pay(operandCount * price.visit);
    const lists = Array.from({ length: operandCount }, (): number[] => []);
    let position = 0;
    for (const [field, byTerm] of this.operandsByTerm) {
      const words = index.of(field).inverted?.sequences?.view(doc) ?? [];
      budget.pay(price.visit + words.length * wordUnits);
      for (const term of words) {
        position += term === valueBoundary ? gap : 1;
        const operands = byTerm.get(term);
        if (operands === undefined) continue;
        budget.pay(operands.length * (price.visit + operandCount));
        for (const operand of operands) lists[operand].push(position);
      }
      position += gap;
    }
    const { slop, isOrdered } = this.proximity;
    return isOrdered ? fitsInOrder(lists, slop) : fitsInAnyOrder(lists, slop);
  }
}
