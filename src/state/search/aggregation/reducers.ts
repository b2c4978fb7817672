/**
 * The functions of REDUCE. Each one folds the rows of a group into one value. They skip missing
 * values, and treat each element of a list as a value of its own. COUNT_DISTINCTISH and QUANTILE
 * are exact, whereas Redis estimates them.
 * @module
 */
import { type Budget, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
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
import { type Row, type RowLayout, valueIn } from "./rows.ts";
import type { ValueTable } from "./value-table.ts";

/** The state of one reducer for one group. */
export interface Accumulator {
  add(row: Row): void;
  result(): Value;
}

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
const badArguments = (): CommandError => new CommandError("Bad arguments for REDUCE");

/** The name in `@name`. As in Redis, the `@` is optional. */
export const propertyName = (text: string): string => text.replace(/^@/, "");

/** A reducer of the values of its first argument. @param count - The number of its arguments. */
function ofValues(
  count: number,
  create: (args: readonly string[], context: ReducerContext) => () => ValueFold,
): Reducer {
  return (args, context) => {
    if (args.length !== count) throw badArguments();
    const column = context.layout.use(propertyName(args[0]));
    const createFold = create(args, context);
    return () => {
      const { add, result } = createFold();
      const addRow = (row: Row): void => {
        const value = valueIn(row, column);
        payForValue(context.budget, value);
        for (const element of elementsOf(value)) if (element !== null) add(element);
      };
      return { add: addRow, result };
    };
  };
}

interface ValueFold {
  add(value: Scalar): void;
  result(): Value;
}

/** Running statistics of the numeric values, with Welford's method for the variance. */
class Statistics {
  count = 0;
  sum = 0;
  min = Infinity;
  max = -Infinity;
  mean = 0;
  squares = 0;

  readonly add = (value: Scalar): void => {
    const number = numberOrNaN(value);
    if (Number.isNaN(number)) return;
    const difference = number - this.mean;
    this.count++;
    this.sum += number;
    this.min = Math.min(this.min, number);
    this.max = Math.max(this.max, number);
    this.mean += difference / this.count;
    this.squares += difference * (number - this.mean);
  };
}

function statistic(read: (statistics: Statistics) => number): Reducer {
  return ofValues(1, () => () => {
    const statistics = new Statistics();
    return { add: statistics.add, result: () => read(statistics) };
  });
}

function distinct(finish: (values: Scalar[]) => Value): Reducer {
  return ofValues(1, (_, context) => () => {
    const scope = context.newScope();
    const values: Scalar[] = [];
    const add = (value: Scalar): void => {
      if (context.seen.add([scope, value])) values.push(value);
    };
    return { add, result: () => finish(values) };
  });
}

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
    return { add: (value) => numbers.push(numberOrNaN(value)), result };
  };
});

/** Reservoir sampling. */
const randomSample = ofValues(2, (args, { random }) => {
  const size = parseNumber(args[1]);
  if (!Number.isInteger(size) || size < 0 || size > sampleMax)
    throw new CommandError(`The sample size must be between 0 and ${sampleMax}`);
  return () => {
    const sample: Scalar[] = [];
    let count = 0;
    const add = (value: Scalar): void => {
      const at = count < size ? count : random(count + 1);
      if (at < size) sample[at] = value;
      count++;
    };
    return { add, result: () => sample };
  };
});

const count: Reducer = (args) => {
  if (args.length > 0) throw new CommandError("Count accepts 0 values only");
  return () => {
    let rows = 0;
    return { add: () => rows++, result: () => rows };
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
    let best: { row: Row; key: Value } | null = null;
    const add = (row: Row): void => {
      const key = sortColumn === null ? null : valueIn(row, sortColumn);
      if (best === null || compareSortKeys(key, best.key, isDescending, budget) < 0)
        best = { row, key };
    };
    return { add, result: () => (best === null ? null : valueIn(best.row, column)) };
  };
};

const reducers: ReadonlyMap<string, Reducer> = new Map(
  Object.entries({
    COUNT: count,
    COUNT_DISTINCT: distinct((values) => values.length),
    COUNT_DISTINCTISH: distinct((values) => values.length),
    TOLIST: distinct((values) => values),
    SUM: statistic(({ sum }) => sum),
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
