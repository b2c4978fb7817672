/**
 * Compiles the expressions of APPLY and FILTER in FT.AGGREGATE, and of FILTER in FT.CREATE. The
 * grammar, from the lowest precedence to the highest:
 *
 *     ||    &&    !    == != < <= > >=    + -    * / %    - (unary)    ^
 *     number, "string", null, @property, $parameter, function(…), (…)
 *
 * A comparison with a missing value is false, even with `!=`. For `&&` and `||` a missing value
 * counts as false, and the other operators yield a missing value.
 * @module
 */

import type { Budget } from "../../keyspace/budget.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { parseNumber, unsignedPattern } from "../text/numbers.ts";
import {
  type Parameters,
  quote,
  Scanner,
  unescapePunctuation,
  unsupported,
} from "../text/scanner.ts";
import { removeEscapes, wordPattern } from "../text/tokenizer.ts";
import { builtInFunctions } from "./functions.ts";
import {
  bytesOfValue,
  compareValues,
  isTrue,
  numberOrNaN,
  type Operand,
  payForValue,
  toNumber,
  type Value,
} from "./values.ts";

/** The row or document on which an expression is evaluated. */
interface Scope {
  readonly budget: Budget;
  get(property: string): Operand;
}

/** @throws CommandError if a value has the wrong type, or if the budget is spent. */
type Evaluator = (scope: Scope) => Operand;

export interface Expression {
  /** The names of the properties that it reads, without the `@`. */
  readonly properties: ReadonlySet<string>;
  /** True if it consists of one property. */
  readonly isProperty: boolean;
  readonly evaluate: Evaluator;
}

/** The right operand is passed unevaluated, so that `&&` and `||` can skip it. */
type Operator = (left: Operand, right: Evaluator, scope: Scope) => Operand;

const expressionBytesMax = 256 * 1024;
/** The cost of applying an operator, and of calling a function. */
const operatorUnits = 20;
const callUnits = 80;

const numberToken = new RegExp(unsignedPattern, "iy");
const nameToken = new RegExp(wordPattern, "y");
const negations = /[!\0- ]*/y;

const hasValue = (value: Operand): value is NonNullable<Value> =>
  value !== undefined && value !== null;

/** A number has no order with text that does not spell a number. */
function orderOf(left: Value, right: Value): number {
  const isNumeric = typeof left === "number" || typeof right === "number";
  if (!isNumeric || left === null || right === null) return compareValues(left, right);
  const one = numberOrNaN(left);
  const other = numberOrNaN(right);
  return one === other ? 0 : one - other;
}

function arithmetic(compute: (left: number, right: number) => number): Operator {
  return (left, evaluateRight, scope) => {
    const right = evaluateRight(scope);
    return hasValue(left) && hasValue(right) ? compute(toNumber(left), toNumber(right)) : undefined;
  };
}

function comparison(holds: (order: number) => boolean): Operator {
  return (left, evaluateRight, scope) => {
    const right = evaluateRight(scope);
    return Number(left !== undefined && right !== undefined && holds(orderOf(left, right)));
  };
}

/**
 * The left-associative operators by precedence. A token precedes the tokens that it starts with.
 */
const precedence: readonly Readonly<Record<string, Operator>>[] = [
  { "||": (left, right, scope) => Number(isTrue(left) || isTrue(right(scope))) },
  { "&&": (left, right, scope) => Number(isTrue(left) && isTrue(right(scope))) },
  {
    "==": comparison((order) => order === 0),
    "!=": comparison((order) => order !== 0),
    "<=": comparison((order) => order <= 0),
    ">=": comparison((order) => order >= 0),
    "<": comparison((order) => order < 0),
    ">": comparison((order) => order > 0),
  },
  {
    "+": arithmetic((left, right) => left + right),
    "-": arithmetic((left, right) => left - right),
  },
  {
    "*": arithmetic((left, right) => left * right),
    "/": arithmetic((left, right) => left / right),
    "%": arithmetic((left, right) => left % right),
  },
];
const levels = precedence.map((operators) => Object.entries(operators));
const comparisonLevel = precedence.findIndex((operators) => "==" in operators);
const power = arithmetic((base, exponent) => base ** exponent);

/** An operand whose every use is charged by its size. */
function operand(read: Evaluator): Evaluator {
  return (scope) => {
    const value = read(scope);
    payForValue(scope.budget, value ?? null);
    return value;
  };
}

function negated(inner: Evaluator, count: number): Evaluator {
  return operand((scope) => {
    const value = inner(scope);
    return value === undefined ? value : (Number(isTrue(value)) + count) % 2;
  });
}

class ExpressionParser {
  readonly properties = new Set<string>();
  lastProperty: Evaluator | null = null;
  private readonly scanner: Scanner;
  /** The end of the `!` signs that `binary` applies to a whole comparison. */
  private negationsEnd = 0;

  constructor(scanner: Scanner) {
    this.scanner = scanner;
  }

  /** `unary` consumes each `!`, because the nesting limit of FT.CREATE's FILTER is frozen. */
  binary(level = 0): Evaluator {
    const { scanner } = this;
    if (level === levels.length) return scanner.nested(() => this.unary());
    if (level !== comparisonLevel || scanner.peek() !== "!") return this.chain(level);
    const { at } = scanner;
    const count = (scanner.match(negations) as string).replace(/[^!]+/g, "").length;
    this.negationsEnd = scanner.at;
    scanner.at = at;
    return negated(this.chain(level), count);
  }

  /** A chain of operators is evaluated in a loop, so its length does not deepen the stack. */
  private chain(level: number): Evaluator {
    const first = this.binary(level + 1);
    const rest: { operator: Operator; right: Evaluator }[] = [];
    for (;;) {
      const operator = levels[level].find(([token]) => this.scanner.take(token))?.[1];
      if (operator === undefined) break;
      rest.push({ operator, right: this.binary(level + 1) });
    }
    if (rest.length === 0) return first;
    return (scope) => {
      scope.budget.pay(rest.length * operatorUnits);
      return rest.reduce((left, { operator, right }) => operator(left, right, scope), first(scope));
    };
  }

  private unary(): Evaluator {
    const { scanner } = this;
    const sign = scanner.match(/[!+-]/y);
    if (sign === null) return this.exponentiation();
    const isLeading = scanner.at <= this.negationsEnd;
    const inner = scanner.nested(() => this.unary());
    if (sign === "!") return isLeading ? inner : negated(inner, 1);
    return operand((scope) => {
      const value = inner(scope);
      return hasValue(value) ? toNumber(value) * (sign === "-" ? -1 : 1) : undefined;
    });
  }

  private exponentiation(): Evaluator {
    const base = this.primary();
    if (!this.scanner.take("^")) return base;
    const exponent = this.scanner.nested(() => this.unary());
    return operand((scope) => power(base(scope), exponent, scope));
  }

  private primary(): Evaluator {
    const { scanner } = this;
    if (scanner.take("(")) {
      const inner = this.binary();
      scanner.expect(")");
      return inner;
    }
    if (scanner.take("@")) return this.property();
    const constant = this.constant();
    if (constant !== undefined) return operand(() => constant);
    const name = scanner.match(nameToken);
    if (name === null) throw scanner.error();
    if (scanner.take("(")) return this.call(name.toLowerCase());
    throw new CommandError(`Unknown symbol '${quote(name)}'; a property starts with @`);
  }

  private property(): Evaluator {
    const word = this.scanner.matchAdjacent(nameToken);
    if (word === null) throw this.scanner.error();
    const name = removeEscapes(word);
    this.properties.add(name);
    this.lastProperty = operand((scope) => scope.get(name));
    return this.lastProperty;
  }

  private constant(): Value | undefined {
    const { scanner } = this;
    if (scanner.match(/null\b/iy) !== null) return null;
    const number = scanner.match(numberToken);
    if (number !== null) return parseNumber(number);
    const text = scanner.quoted();
    return text === null ? (scanner.parameter() ?? undefined) : unescapePunctuation(text);
  }

  private call(name: string): Evaluator {
    const { scanner } = this;
    const parts: Evaluator[] = [];
    if (scanner.peek() !== ")") {
      do parts.push(this.binary());
      while (scanner.take(","));
    }
    scanner.expect(")");
    // Only the chosen branch is evaluated.
    if (name === "case" && parts.length === 3)
      return (scope) => parts[isTrue(parts[0](scope)) ? 1 : 2](scope);
    const builtIn = builtInFunctions.get(name);
    if (builtIn === undefined) throw unsupported(`The function ${name}/${parts.length}`);
    if (parts.length < builtIn.argumentsMin || parts.length > builtIn.argumentsMax)
      throw new CommandError(`Invalid arguments for function '${name}'`);
    return operand((scope) => {
      scope.budget.pay(callUnits);
      const values = parts.map((part) => part(scope));
      // The function sees a missing value as null, so only this code can tell them apart.
      if (name === "exists" && values[0] === null) return 1;
      if (builtIn.acceptsNull !== true && !values.every(hasValue))
        return values.includes(undefined) ? undefined : null;
      const result = builtIn.call(
        values.map((value) => value ?? null),
        scope.budget,
      );
      if (typeof result !== "number") scope.budget.hold(bytesOfValue(result));
      return result;
    });
  }
}

/** @throws CommandError if the expression is invalid, or if the budget is spent. */
export function compileExpression(
  source: string,
  parameters: Parameters,
  budget: Budget,
): Expression {
  if (source.length > expressionBytesMax)
    throw new CommandError(`ERR an expression may have at most ${expressionBytesMax} bytes`);
  budget.pay(source.length * commandPrice.expressionByte);
  const scanner = new Scanner(source, parameters);
  const parser = new ExpressionParser(scanner);
  const evaluate = parser.binary();
  if (scanner.peek() !== "") throw scanner.error();
  return { properties: parser.properties, isProperty: evaluate === parser.lastProperty, evaluate };
}
