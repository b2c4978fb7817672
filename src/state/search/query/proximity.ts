/**
 * Checks the positions of words, for phrases and for SLOP and INORDER.
 * @module
 */

import { type Budget, price } from "../../keyspace/budget.ts";
import type { IndexView } from "./index-view.ts";
import {
  childrenOf,
  isTextNode,
  type Proximity,
  type QueryNode,
  type TermsNode,
} from "./syntax-tree.ts";
import type { FieldTerms, TermExpander } from "./term-expansion.ts";
import { WordPositions } from "./word-positions.ts";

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
    // A single word does not satisfy all operands.
    const span = last - lists[lowest][next[lowest]];
    if (span > 0 && span + 1 - lists.length <= slop) return true;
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
  private readonly proximity: Proximity;
  /** Null if there are no two operands to compare. */
  private readonly positions: WordPositions | null;

  /** @param node - The intersection. @throws OverBudget */
  constructor(view: IndexView, expander: TermExpander, node: QueryNode, proximity: Proximity) {
    const termsIn = (clause: TermsNode): readonly FieldTerms[] => {
      view.budget.pay(price.search);
      return expander.expand(clause).fields;
    };
    const operands = operandsOf(node, view.budget).map((clauses) => clauses.flatMap(termsIn));
    this.proximity = proximity;
    this.positions = operands.length < 2 ? null : new WordPositions(view, operands);
  }

  /** @throws OverBudget */
  holdsFor(doc: number): boolean {
    if (this.positions === null) return true;
    const lists = this.positions.in(doc);
    const { slop, isOrdered } = this.proximity;
    return isOrdered ? fitsInOrder(lists, slop) : fitsInAnyOrder(lists, slop);
  }
}
