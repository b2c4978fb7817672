/**
 * The steps of an aggregation pipeline, as FT.AGGREGATE specifies them.
 * @module
 */
import { compiledBytesOf } from "../schema/compiled-memory.ts";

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

/** The heap memory of the column or the operator that belongs to a name or an expression. */
const columnBytes = 512;

function textsOf(step: Step): readonly string[] {
  if (step.kind === "apply" || step.kind === "filter") return [step.expression];
  if (step.kind === "sort") return step.keys.map(({ name }) => name);
  if (step.kind === "group")
    return [...step.properties, ...step.reducers.flatMap(({ name, args }) => [name, ...args])];
  if (step.kind === "limit" || step.projections === "all") return [];
  return step.projections.map(({ name }) => name);
}

/** An upper bound for the memory of a compiled step. */
export function bytesOfStep(step: Step): number {
  return textsOf(step).reduce((sum, text) => sum + columnBytes + compiledBytesOf(text), 0);
}
