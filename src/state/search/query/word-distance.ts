/**
 * The penalty of the scorers TFIDF and BM25 for words that are far apart. It is the Euclidean norm
 * of the smallest distances between consecutive operands of the query's outermost operator. If that
 * is zero, Redis uses the number of matching operands minus one.
 * @module
 */
import { price } from "../../keyspace/budget.ts";
import type { BitSet } from "../structures/bit-set.ts";
import type { Matcher } from "./matcher.ts";
import { termsOfWord } from "./scored-terms.ts";
import { childrenOf, isTextNode, type QueryNode } from "./syntax-tree.ts";
import type { FieldTerms } from "./term-expansion.ts";
import { WordPositions } from "./word-positions.ts";

function wordsIn(matcher: Matcher, node: QueryNode): readonly FieldTerms[] {
  if (node.kind === "not") return [];
  const words = isTextNode(node)
    ? matcher.expander.expand(node).fields
    : childrenOf(node).flatMap((child) => wordsIn(matcher, child));
  matcher.view.budget.pay(price.search + words.length * price.visit);
  return words;
}

/** An intersection starts with its rarest operand, unless the order of its words matters. */
function operandsOf(matcher: Matcher, root: QueryNode): (readonly FieldTerms[])[] {
  if (isTextNode(root) && typeof root.terms[0] === "string") {
    const terms = termsOfWord(matcher, root, root.terms[0]);
    return terms.map(({ fields }) => fields).filter((fields) => fields.length > 0);
  }
  if (root.kind !== "and" && root.kind !== "or") return [];
  const isSorted = root.kind === "and" && root.proximity?.isOrdered !== true;
  const children = isSorted ? matcher.rarestFirst(root.children) : root.children;
  return children.map((child) => wordsIn(matcher, child)).filter((words) => words.length > 0);
}

/** For a union or a list of tags, the number of alternatives that each document matches. */
function alternativeCounts(matcher: Matcher, root: QueryNode, docs: BitSet): Float64Array | null {
  const tags = root.kind === "terms" ? root.terms.map((tag) => ({ ...root, terms: [tag] })) : [];
  const alternatives = root.kind === "or" ? root.children : tags;
  if (alternatives.length < 3) return null;
  const counts = matcher.view.newColumn();
  for (const alternative of alternatives) {
    const matching = matcher.match(alternative, docs).toArray();
    matcher.view.budget.pay(matching.length * price.comparison);
    for (const doc of matching) counts[doc]++;
  }
  return counts;
}

/**
 * The smallest distance between two words, given their positions in ascending order. The text is
 * read from its start, and only until the words are adjacent or coincide, so the result can be 1
 * although they share a later position.
 */
export function smallestDistance(ones: readonly number[], others: readonly number[]): number {
  let smallest = Number.POSITIVE_INFINITY;
  let after = 0;
  for (const position of ones) {
    // The nearest of the others are the two on either side of this position.
    while (after < others.length && others[after] < position) after++;
    if (after > 0) smallest = Math.min(smallest, position - others[after - 1]);
    if (smallest > 1 && after < others.length)
      smallest = Math.min(smallest, others[after] - position);
    if (smallest <= 1) break;
  }
  return smallest;
}

/** Applies the penalty to the scores of `docs`. @throws OverBudget */
export function divideByDistance(
  matcher: Matcher,
  query: QueryNode,
  docs: BitSet,
  scores: Float64Array,
): void {
  let root = query;
  while (root.kind === "weighted" || root.kind === "optional") root = root.child;
  const operands = operandsOf(matcher, root);
  const positions = operands.length < 2 ? null : new WordPositions(matcher.view, operands);
  const counts = alternativeCounts(matcher, root, docs);
  matcher.view.budget.pay(docs.count() * price.visit);
  for (const doc of docs.toArray()) {
    const lists = positions?.in(doc).filter((list) => list.length > 0) ?? [];
    let squares = 0;
    for (let n = 1; n < lists.length; n++) squares += smallestDistance(lists[n - 1], lists[n]) ** 2;
    const count = root.kind === "and" ? root.children.length : (counts?.[doc] ?? 1);
    scores[doc] /= Math.floor(Math.sqrt(squares)) || Math.max(1, count - 1);
  }
}
