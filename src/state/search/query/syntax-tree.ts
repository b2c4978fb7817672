/**
 * A parsed query. Field names and parameters have been resolved, and words have been normalized.
 * @module
 */

import type { Field } from "../schema/schema.ts";
import type { Language } from "../text/languages.ts";
import type { Point } from "../text/numbers.ts";
import type { TermPattern } from "../text/term-patterns.ts";

/** Matches the documents in which one of the fields has one of the terms. */
export interface TermsNode {
  readonly kind: "terms";
  /** TEXT fields, or one TAG field. */
  readonly fields: readonly Field[];
  readonly terms: readonly (string | TermPattern)[];
  /** Unless it is null, a word also matches the words that have its stem in this language. */
  readonly language: Language | null;
}

/** Restricts the positions of the words of an intersection. */
export interface Proximity {
  /** The number of other words that may lie between them in total. May be Infinity. */
  readonly slop: number;
  /** Absent if INORDER decides. */
  readonly isOrdered?: boolean;
}

export interface AndNode {
  readonly kind: "and";
  readonly children: readonly QueryNode[];
  readonly proximity: Proximity | null;
}

export interface NumericNode {
  readonly kind: "numeric";
  readonly field: Field;
  readonly min: Bound;
  readonly max: Bound;
}

export interface Bound {
  readonly value: number;
  readonly isExclusive: boolean;
}

export interface GeoNode {
  readonly kind: "geo";
  readonly field: Field;
  readonly center: Point;
  readonly radiusMetres: number;
}

/** The part that a KNN clause and a vector range have in common. */
export interface VectorClause {
  readonly field: Field;
  /** Has passed through `normalize`. */
  readonly vector: Float64Array;
  /** The name under which results contain the distance, or null if they do not. */
  readonly distanceName: string | null;
}

export interface VectorRangeNode extends VectorClause {
  readonly kind: "vector-range";
  readonly radius: number;
}

export interface KnnClause extends VectorClause {
  readonly k: number;
  /** The value of EF_RUNTIME, which raises the recall. Infinity asks for an exact search. */
  readonly effort: number;
}

export type QueryNode =
  | { readonly kind: "all" | "none" }
  | TermsNode
  | AndNode
  | { readonly kind: "or"; readonly children: readonly QueryNode[] }
  /** An optional clause matches every document, and only affects scores. */
  | { readonly kind: "not" | "optional"; readonly child: QueryNode }
  | { readonly kind: "weighted"; readonly child: QueryNode; readonly weight: number }
  | NumericNode
  | GeoNode
  | VectorRangeNode
  | { readonly kind: "missing"; readonly field: Field }
  /** The INKEYS option. */
  | { readonly kind: "keys"; readonly keys: readonly string[] };

export interface Query {
  readonly filter: QueryNode;
  /** Selects the nearest of the documents that pass the filter. */
  readonly knn: KnnClause | null;
}

/** Combines clauses. Null stands for a clause that has only stop words, and is left out. */
export function combine(
  kind: "and" | "or",
  clauses: readonly (QueryNode | null)[],
): QueryNode | null {
  const given = clauses.filter((clause) => clause !== null);
  // In an intersection, `*` does not contribute to the score either.
  const children = kind === "and" ? given.filter((clause) => clause.kind !== "all") : given;
  if (children.length <= 1) return children[0] ?? given[0] ?? null;
  return kind === "or" ? { kind, children } : { kind, children, proximity: null };
}

/** Applies SLOP and INORDER to the intersections, unless their own attributes override them. */
export function withProximity(node: QueryNode, proximity: Proximity): QueryNode {
  if ("child" in node) return { ...node, child: withProximity(node.child, proximity) };
  if (!("children" in node)) return node;
  const children = node.children.map((child) => withProximity(child, proximity));
  if (node.kind === "or") return { ...node, children };
  const own = { ...proximity, ...node.proximity };
  const slop = own.slop === Infinity ? proximity.slop : own.slop;
  return { ...node, children, proximity: { ...own, slop } };
}

export function childrenOf(node: QueryNode): readonly QueryNode[] {
  if ("children" in node) return node.children;
  return "child" in node ? [node.child] : [];
}

/** True if the node or one of its descendants passes the test. */
export function someNode(node: QueryNode, test: (node: QueryNode) => boolean): boolean {
  return test(node) || childrenOf(node).some((child) => someNode(child, test));
}

/** True for a search in TEXT fields. Only these have positions. */
export function isTextNode(node: QueryNode): node is TermsNode {
  return node.kind === "terms" && node.fields[0]?.type !== "TAG";
}
