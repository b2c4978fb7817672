/**
 * GROUPBY, as a hash aggregation. A row in which a grouped property is a list belongs to one group
 * for each element.
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { elementsOf, type Scalar, type Value } from "../expressions/values.ts";
import type { IndexView } from "../query/index-view.ts";
import { quote } from "../text/scanner.ts";
import { type Accumulator, type ReducerContext, reducerNamed } from "./reducers.ts";
import { type Column, noDocument, type Row, RowLayout, valueIn } from "./rows.ts";
import type { GroupStep } from "./steps.ts";
import { ValueTable } from "./value-table.ts";

/** The cost and the memory of one accumulator, and the cost of passing a row to it. */
const accumulatorUnits = 2 * price.kept;
const accumulatorBytes = 256;
const reduceUnits = 12;

/** The Cartesian product of the values' elements. An empty list counts as a missing value. */
function keysOf(values: readonly Value[], budget: Budget): Scalar[][] {
  let keys: Scalar[][] = [[]];
  for (const value of values) {
    const elements = elementsOf(value);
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
  private readonly view: IndexView;
  private readonly columns: readonly Column[];
  private readonly reducers: readonly (() => Accumulator)[];

  /** @param input - The properties of the incoming rows. @throws CommandError */
  constructor(
    step: GroupStep,
    input: RowLayout,
    view: IndexView,
    random: ReducerContext["random"],
  ) {
    const { budget, index } = view;
    let scopes = 0;
    const seen = new ValueTable(index.secret, budget);
    const context = { layout: input, budget, seen, random, newScope: () => scopes++ };
    this.view = view;
    this.columns = step.properties.map((name) => input.use(name));
    this.reducers = step.reducers.map(({ name, args }) => reducerNamed(name)(args, context));
    for (const name of [...step.properties, ...step.reducers.map(({ alias }) => alias)]) {
      if (this.layout.columns.has(name))
        throw new CommandError(`Property \`${quote(name)}\` specified more than once`);
      this.layout.define(name);
    }
  }

  /** Returns one row per group, in the order in which the groups first appear. */
  run(rows: Iterable<Row>): Row[] {
    const { columns, reducers } = this;
    const { budget, index } = this.view;
    const ids = new ValueTable(index.secret, budget);
    const groups: { key: Scalar[]; accumulators: Accumulator[] }[] = [];
    for (const row of rows) {
      const values = columns.map((column) => valueIn(row, column));
      for (const key of keysOf(values, budget)) {
        const id = ids.idOf(key);
        if (id === groups.length) {
          budget.pay(reducers.length * accumulatorUnits);
          budget.hold((reducers.length + 1) * accumulatorBytes);
          groups.push({ key, accumulators: reducers.map((create) => create()) });
        }
        budget.pay(reducers.length * reduceUnits);
        for (const accumulator of groups[id].accumulators) accumulator.add(row);
      }
    }
    return groups.map(({ key, accumulators }) => {
      return { doc: noDocument, values: [...key, ...accumulators.map((each) => each.result())] };
    });
  }
}
