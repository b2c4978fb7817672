/**
 * The steps of an aggregation pipeline, as FT.AGGREGATE specifies them.
 * @module
 */

export interface GroupStep {
  readonly kind: "group";
  readonly properties: readonly string[];
  readonly reducers: readonly ReduceClause[];
}

export interface ReduceClause {
  readonly name: string;
  readonly args: readonly string[];
  readonly alias: string;
}

export interface SortStep {
  readonly kind: "sort";
  readonly keys: readonly { readonly name: string; readonly isDescending: boolean }[];
  /** The number of rows to keep. May be Infinity. */
  readonly max: number;
}

/** A value that RETURN or LOAD requests, and its name in the reply. */
export interface Projection {
  readonly name: string;
  readonly alias: string;
}

/** These steps process one row at a time. GROUPBY and SORTBY need all rows first. */
export type StreamingStep =
  | { readonly kind: "load"; readonly projections: readonly Projection[] | "all" }
  | { readonly kind: "apply"; readonly expression: string; readonly alias: string }
  | { readonly kind: "filter"; readonly expression: string }
  | { readonly kind: "limit"; readonly offset: number; readonly count: number };

export type Step = StreamingStep | GroupStep | SortStep;
