/**
 * The functions of REDUCE. Each one folds the rows of a group into one value. They skip missing
 * values, and most treat each element of a list as a value of its own. COUNT_DISTINCTISH and
 * QUANTILE are exact, whereas Redis estimates them.
 * @module
 */

import { type Budget, price, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Cell, cellsIn, identityOf, shownValue, valueOfCell } from "../expressions/cells.ts";
import {
  compareSortKeys,
  elementsOf,
  numberOrNaN,
  payForValue,
  type Scalar,
  type Value,
} from "../expressions/values.ts";
import { parseNumber } from "../text/numbers.ts";
import { unsupported } from "../text/scanner.ts";
import { cellIn, type Row, type RowLayout } from "./rows.ts";
import type { ValueTable } from "./value-table.ts";

/** The state of one reducer for one group. */
interface Fold<Input> {
  add(input: Input): void;
  result(): Value;
  /** Summarizes the input so far, for `merge` on another node. */
  state(): readonly Value[];
  /** Has the same effect as adding the input that another instance has seen. */
  merge(state: readonly Value[]): void;
}

export type Accumulator = Fold<Row>;

export interface ReducerContext {
  /** The properties of the incoming rows. */
  readonly layout: RowLayout;
  readonly budget: Budget;
  /** Shared by all groups and reducers. Their tuples start with a number from `newScope`. */
  readonly seen: ValueTable;
  newScope(): number;
  /** Returns an integer in [0, bound). */
  random(bound: number): number;
}

/** Checks the arguments, and returns a function that creates the state for a new group. */
type Reducer = (args: readonly string[], context: ReducerContext) => () => Accumulator;

const sampleMax = 1000;
/** The heap memory of the state of a reducer of values, and of each value that it keeps. */
const foldBytes = 384;
const keptBytes = 16;
const badArguments = (): CommandError => new CommandError("Bad arguments for REDUCE");

/** The name in `@name`. As in Redis, the `@` is optional. */
export const propertyName = (text: string): string => text.replace(/^@/, "");

/** A reducer of the values of its first argument. @param count - The number of its arguments. */
function ofValues(
  count: number,
  create: (args: readonly string[], context: ReducerContext) => () => Fold<Cell>,
  split = cellsIn,
): Reducer {
  return (args, context) => {
    if (args.length !== count) throw badArguments();
    const column = context.layout.use(propertyName(args[0]));
    const createFold = create(args, context);
    return () => {
      context.budget.hold(foldBytes);
      const { add, result, state, merge } = createFold();
      const addRow = (row: Row): void => {
        const value = cellIn(row, column);
        payForValue(context.budget, value);
        for (const element of split(value)) if (valueOfCell(element) !== null) add(element);
      };
      return { add: addRow, result, state, merge };
    };
  };
}

/** Running statistics of the numeric values, with Welford's method for the variance. */
class Statistics {
  count = 0;
  sum = 0;
  min = Infinity;
  max = -Infinity;
  mean = 0;
  squares = 0;

  readonly add = (value: Cell): void => {
    const number = numberOrNaN(valueOfCell(value));
    if (Number.isNaN(number)) return;
    const difference = number - this.mean;
    this.count++;
    this.sum += number;
    this.min = Math.min(this.min, number);
    this.max = Math.max(this.max, number);
    this.mean += difference / this.count;
    this.squares += difference * (number - this.mean);
  };

  state(): number[] {
    return [this.count, this.sum, this.min, this.max, this.mean, this.squares];
  }

  /** Combines the variances with the formula of Chan, Golub and LeVeque. */
  merge([count, sum, min, max, mean, squares]: readonly number[]): void {
    if (count === 0) return;
    const difference = mean - this.mean;
    const share = count / (this.count + count);
    this.squares += squares + (this.count === 0 ? 0 : difference ** 2 * this.count * share);
    this.mean += difference * share;
    this.count += count;
    this.sum += sum;
    this.min = Math.min(this.min, min);
    this.max = Math.max(this.max, max);
  }
}

function statistic(read: (statistics: Statistics) => number): Reducer {
  return ofValues(1, () => () => {
    const statistics = new Statistics();
    return {
      add: statistics.add,
      result: () => read(statistics),
      state: () => statistics.state(),
      merge: (state) => statistics.merge(state as number[]),
    };
  });
}

/** The state and the merge of a reducer that keeps all its values. */
function keeping(values: readonly Cell[], add: (value: Cell) => void) {
  const merge = (state: readonly Value[]): void => {
    for (const value of state) add(value);
  };
  return { add, state: () => values, merge };
}

function distinct(finish: (values: Cell[]) => Value, split = cellsIn): Reducer {
  return ofValues(
    1,
    (_, context) => () => {
      const scope = context.newScope();
      const values: Cell[] = [];
      const add = (value: Cell): void => {
        if (context.seen.add([scope, ...elementsOf(identityOf(value))])) values.push(value);
      };
      return { ...keeping(values, add), result: () => finish(values) };
    },
    split,
  );
}

/** A list counts as one value. */
const countDistinct = distinct(
  (values) => values.length,
  (cell) => [cell],
);

/** The nearest-rank method. */
const quantile = ofValues(2, (args, { budget }) => {
  const fraction = parseNumber(args[1]);
  if (!(fraction >= 0 && fraction <= 1))
    throw new CommandError("Percentage must be between 0.0 and 1.0");
  return () => {
    const numbers: number[] = [];
    const result = (): number => {
      budget.pay(sortingUnits(numbers.length, 0));
      const sorted = Float64Array.from(numbers.filter((number) => !Number.isNaN(number))).sort();
      return sorted[Math.max(0, Math.ceil(fraction * sorted.length) - 1)] ?? Number.NaN;
    };
    const add = (value: Cell): void => {
      budget.hold(keptBytes);
      numbers.push(numberOrNaN(valueOfCell(value)));
    };
    return { ...keeping(numbers, add), result };
  };
});

/** Reservoir sampling. */
const randomSample = ofValues(2, (args, { random, budget }) => {
  const size = parseNumber(args[1]);
  if (!Number.isInteger(size) || size < 0 || size > sampleMax)
    throw new CommandError(`The sample size must be between 0 and ${sampleMax}`);
  return () => {
    let sample: Scalar[] = [];
    let count = 0;
    const add = (value: Cell): void => {
      const at = count < size ? count : random(count + 1);
      if (count < size) budget.hold(keptBytes);
      if (at < size) sample[at] = shownValue(value) as Scalar;
      count++;
    };
    // Each draw comes from a side in proportion to the number of values that it has left.
    const merge = ([otherCount, otherSample]: readonly Value[]): void => {
      const sides = [sample, [...(otherSample as Scalar[])]];
      const left = [count, otherCount as number];
      count = left[0] + left[1];
      budget.pay(Math.min(size, count) * price.search);
      sample = Array.from({ length: Math.min(size, count) }, () => {
        const side = random(left[0] + left[1]) < left[0] ? 0 : 1;
        left[side]--;
        return sides[side].splice(random(sides[side].length), 1)[0];
      });
    };
    return { add, result: () => sample, state: () => [count, sample], merge };
  };
});

const count: Reducer = (args) => {
  if (args.length > 0) throw new CommandError("Count accepts 0 values only");
  return () => {
    let rows = 0;
    const merge = ([other]: readonly Value[]): void => {
      rows += other as number;
    };
    return { add: () => rows++, result: () => rows, state: () => [rows], merge };
  };
};

/** `FIRST_VALUE property [BY property [ASC | DESC]]` */
const firstValue: Reducer = (args, { layout, budget }) => {
  const [name, by = "BY", order, direction = "ASC"] = args;
  const isValid = [1, 3, 4].includes(args.length) && /^by (asc|desc)$/i.test(`${by} ${direction}`);
  if (!isValid) throw badArguments();
  const column = layout.use(propertyName(name));
  const sortColumn = order === undefined ? null : layout.use(propertyName(order));
  const isDescending = direction.toUpperCase() === "DESC";
  return () => {
    let best: { key: Value; value: () => Value } | null = null;
    const isBetter = (key: Value): boolean =>
      best === null || compareSortKeys(key, best.key, isDescending, budget) < 0;
    const add = (row: Row): void => {
      const key = sortColumn === null ? null : valueOfCell(cellIn(row, sortColumn));
      if (isBetter(key)) best = { key, value: () => cellIn(row, column) };
    };
    const merge = ([key, value]: readonly Value[]): void => {
      if (isBetter(key)) best = { key, value: () => value };
    };
    const result = (): Value => best?.value() ?? null;
    return { add, result, state: () => [best?.key ?? null, result()], merge };
  };
};

const reducers: ReadonlyMap<string, Reducer> = new Map(
  Object.entries({
    COUNT: count,
    COUNT_DISTINCT: countDistinct,
    COUNT_DISTINCTISH: countDistinct,
    TOLIST: distinct((values) => values.map(shownValue) as Scalar[]),
    SUM: statistic(({ sum, count }) => (count === 0 ? Number.NaN : sum)),
    MIN: statistic(({ min }) => min),
    MAX: statistic(({ max }) => max),
    AVG: statistic(({ sum, count }) => sum / count),
    STDDEV: statistic(({ squares, count }) => (count < 2 ? 0 : Math.sqrt(squares / (count - 1)))),
    QUANTILE: quantile,
    FIRST_VALUE: firstValue,
    RANDOM_SAMPLE: randomSample,
  }),
);

/** @throws CommandError if there is no such reducer. */
export function reducerNamed(name: string): Reducer {
  const reducer = reducers.get(name.toUpperCase());
  if (reducer === undefined) throw unsupported(`The reducer ${name}`);
  return reducer;
}
