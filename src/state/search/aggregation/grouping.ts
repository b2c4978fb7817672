/**
 * GROUPBY, as a hash aggregation. A row in which a grouped property is a list belongs to one group
 * for each element.
 * @module
 */

import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Cell, cellOf, cellsIn, identityOf } from "../expressions/cells.ts";
import type { Scalar } from "../expressions/values.ts";
import { quote } from "../text/scanner.ts";
import { type Accumulator, type ReducerContext, reducerNamed } from "./reducers.ts";
import type { PartialGroup, RowSource } from "./row-source.ts";
import { type Column, cellIn, noDocument, type Row, RowLayout } from "./rows.ts";
import type { GroupStep } from "./steps.ts";
import { ValueTable } from "./value-table.ts";

/** The cost and the memory of one accumulator, and the cost of passing a row to it. */
const accumulatorUnits = 2 * price.kept;
const accumulatorBytes = 256;
const reduceUnits = 12;
/** The memory of one value in the key of a group, and in its resulting row. */
const keyPartBytes = 24;

/** The Cartesian product of the values' elements. An empty list counts as a missing value. */
function keysOf(values: readonly Cell[], budget: Budget): Cell[][] {
  const count = values.reduce<number>((all, value) => all * (cellsIn(value).length || 1), 1);
  if (count > 1) {
    budget.pay(count * values.length);
    budget.holdBriefly(count * (accumulatorBytes + values.length * keyPartBytes));
  }
  let keys: Cell[][] = [[]];
  for (const value of values) {
    const elements = cellsIn(value);
    if (elements.length <= 1) for (const key of keys) key.push(elements[0] ?? null);
    else {
      budget.pay(keys.length * elements.length * (price.kept + values.length));
      keys = keys.flatMap((key) => elements.map((element) => [...key, element]));
    }
  }
  return keys;
}

export class Grouping {
  /** The properties of the resulting rows. */
  readonly layout = new RowLayout(null);
  private readonly budget: Budget;
  private readonly ids: ValueTable;
  /** In the order in which the groups first appear. */
  private readonly groups: { key: readonly Cell[]; accumulators: Accumulator[] }[] = [];
  private readonly columns: readonly Column[];
  private readonly reducers: readonly (() => Accumulator)[];

  /** @param input - The properties of the incoming rows. @throws CommandError */
  constructor(
    step: GroupStep,
    input: RowLayout,
    { budget, secret }: RowSource,
    random: ReducerContext["random"],
  ) {
    let scopes = 0;
    const seen = new ValueTable(secret, budget);
    const context = { layout: input, budget, seen, random, newScope: () => scopes++ };
    this.budget = budget;
    this.ids = new ValueTable(secret, budget);
    this.columns = step.properties.map((name) => input.use(name));
    this.reducers = step.reducers.map(({ name, args }) => reducerNamed(name)(args, context));
    for (const name of [...step.properties, ...step.reducers.map(({ alias }) => alias)]) {
      if (this.layout.columns.has(name))
        throw new CommandError(`Property \`${quote(name)}\` specified more than once`);
      this.layout.define(name);
    }
  }

  private accumulatorsOf(key: readonly Cell[]): Accumulator[] {
    const { budget, groups, reducers } = this;
    const id = this.ids.idOf(key.map(identityOf) as Scalar[]);
    if (id === groups.length) {
      budget.pay(reducers.length * accumulatorUnits);
      budget.hold((reducers.length + 1) * accumulatorBytes + key.length * keyPartBytes);
      groups.push({ key, accumulators: reducers.map((create) => create()) });
    }
    budget.pay(reducers.length * reduceUnits);
    return groups[id].accumulators;
  }

  add(rows: Iterable<Row>): void {
    for (const row of rows) {
      const values = this.columns.map((column) => cellIn(row, column));
      for (const key of keysOf(values, this.budget))
        for (const accumulator of this.accumulatorsOf(key)) accumulator.add(row);
    }
  }

  /** Adds the rows that another instance has seen, from its `partialGroups`. */
  merge(partialGroups: Iterable<PartialGroup>): void {
    for (const [key, ...states] of partialGroups)
      for (const [n, accumulator] of this.accumulatorsOf(key).entries())
        accumulator.merge(states[n]);
  }

  *partialGroups(): Generator<PartialGroup> {
    for (const { key, accumulators } of this.groups)
      yield [key, ...accumulators.map((each) => each.state())];
  }

  /** Returns one row per group. */
  results(): Row[] {
    return this.groups.map(({ key, accumulators }) => {
      return {
        doc: noDocument,
        values: [...key, ...accumulators.map((each) => each.result())].map(cellOf),
      };
    });
  }
}
