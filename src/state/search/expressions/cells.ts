/**
 * The contents of a row. A cell is a value, null if the value is missing, or a value that a reply
 * shows in another form. The latter is a list that starts with null, which no other list does, so
 * cells can be sent between the groups of a cluster.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import {
  compareSortKeys,
  compareValues,
  isList,
  type Operand,
  type Scalar,
  type Value,
} from "./values.ts";

export type Cell = Value;
type Labeled = readonly [marker: null, value: Scalar, shown: Scalar];

const isLabeled = (cell: Cell): cell is Labeled => isList(cell) && cell[0] === null;

export const labeled = (value: Scalar, shown: Scalar): Cell => [null, value, shown];

/** A null that is not missing: that of JSON, or a property that GROUPBY has produced. */
export const nullCell = labeled(null, null);

export const cellOf = (operand: Operand): Cell => (operand === null ? nullCell : (operand ?? null));

/** The value with which steps compute. */
export const valueOfCell = (cell: Cell): Value => (isLabeled(cell) ? cell[1] : cell);

export const operandOf = (cell: Cell): Operand => (cell === null ? undefined : valueOfCell(cell));

export const shownValue = (cell: Cell): Value => (isLabeled(cell) ? cell[2] : cell);

/** The key for grouping. Integers above 2^53 stay distinct, although their doubles are not. */
export function identityOf(cell: Cell): Value {
  const value = valueOfCell(cell);
  return typeof value === "number" && Math.abs(value) >= 2 ** 53 ? shownValue(cell) : value;
}

/** The elements of a list, or the cell itself. */
export function cellsIn(cell: Cell): readonly Cell[] {
  return isList(cell) && cell[0] !== null ? cell : [cell];
}

/** Missing values come last in both directions, whereas null is the smallest value. */
export function compareCells(
  one: Cell,
  other: Cell,
  isDescending: boolean,
  budget: Budget,
): number {
  if (one === null || other === null) return compareSortKeys(one, other, isDescending, budget);
  const left = valueOfCell(one);
  const right = valueOfCell(other);
  if (left !== null && right !== null) return compareSortKeys(left, right, isDescending, budget);
  return isDescending ? compareValues(right, left) : compareValues(left, right);
}
