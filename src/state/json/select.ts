/**
 * Finds the values that a path matches in canonical JSON text. Hazard: the work is a product of the
 * path and the document, as in `$..*..*`, so every step pays for itself and can be stopped.
 * @module
 */
import { sameBytes } from "../../base/bytes.ts";
import { type Budget, price } from "../keyspace/budget.ts";
import { compareValues } from "./compare.ts";
import { limitError, matchesMax } from "./limits.ts";
import type { Member } from "./members.ts";
import type { Comparison, JsonPath, Operand, Operator, PathOperand, Step, Test } from "./path.ts";
import {
  Children,
  countOf,
  openArray,
  openObject,
  opens,
  type Range,
  valueEnd,
  wholeOf,
} from "./text.ts";

/** A matched value. `from` equals `start` unless the value is a member of an object. */
export interface Match extends Member {
  /** The number of arrays and objects around the value. */
  readonly depth: number;
}

/** Matches count as temporary memory in steps of this many. The size includes their results. */
const heldMatches = 1024;
const matchBytes = 128;

/** @throws OverBudget */
function keep<Found>(matches: Found[], match: Found, budget: Budget): void {
  if (matches.push(match) % heldMatches === 0) budget.hold(heldMatches * matchBytes);
}

/**
 * Returns the matches in Redis's order, in which `..` visits a value before its children. They may
 * overlap and repeat. The price of a match includes a short reply for it.
 * @throws OverBudget; CommandError with JSON_TOO_MANY_MATCHES.
 */
export function select(
  text: Buffer,
  { steps }: Pick<JsonPath, "steps">,
  budget: Budget,
): readonly Match[] {
  const matches: Match[] = [];
  const search = new Search(text, budget);
  search.walk(steps, 0, { from: 0, start: 0 }, 0, ({ from, start }, depth) => {
    if (matches.length === matchesMax) throw limitError("JSON_TOO_MANY_MATCHES");
    budget.pay(price.kept);
    keep(matches, { from, start, end: search.endOf(start), depth }, budget);
  });
  return matches;
}

type Position = Pick<Member, "from" | "start">;
/** The position is valid only during the call. */
type Visitor = (position: Position, depth: number) => void;
type Slice = Extract<Step, { kind: "slice" }>;

const holds: Readonly<Record<Exclude<Operator, "!=">, (order: number) => boolean>> = {
  "==": (order) => order === 0,
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  ">": (order) => order > 0,
  ">=": (order) => order >= 0,
};

class Search {
  private readonly text: Buffer;
  private readonly budget: Budget;
  /** The values of operands that begin with `$`, which are the same for every tested child. */
  private fromRoot: Map<Operand, readonly Range[]> | null = null;

  constructor(text: Buffer, budget: Budget) {
    this.text = text;
    this.budget = budget;
  }

  endOf(start: number): number {
    return start === 0 ? this.text.length : valueEnd(this.text, start, this.budget);
  }

  /** Applies the steps from number `n` on. `depthMax` and `rootDepthMax` bound the recursion. */
  walk(steps: readonly Step[], n: number, position: Position, depth: number, visit: Visitor): void {
    const { text, budget } = this;
    const { start } = position;
    budget.pay(price.comparison);
    if (n === steps.length) visit(position, depth);
    if (n === steps.length || !opens(text[start])) return;
    const step = steps[n];
    if (step.kind === "pick") {
      for (const pick of step.picks) {
        const child = this.child(start, pick, step.clamps);
        if (child !== null) this.walk(steps, n + 1, child, depth + 1, visit);
      }
    } else if (step.kind === "slice") {
      this.slice(start, step, (child) => this.walk(steps, n + 1, child, depth + 1, visit));
    } else {
      if (step.kind === "descend") this.walk(steps, n + 1, position, depth, visit);
      const next = step.kind === "descend" ? n : n + 1;
      for (const child = new Children(text, start, budget); child.next();)
        if (step.kind !== "filter" || this.passes(step.test, child))
          this.walk(steps, next, child, depth + 1, visit);
    }
  }

  /** @param pick - A quoted name, or an index. A negative index counts from the end. */
  private child(parent: number, pick: Buffer | number, clamps = false): Position | null {
    const { text, budget } = this;
    const children = new Children(text, parent, budget);
    if (typeof pick === "number") {
      if (text[parent] !== openArray) return null;
      const index = pick < 0 ? countOf(text, parent, budget) + pick : pick;
      return (index >= 0 || clamps) && children.skip(Math.max(0, index) + 1) ? children : null;
    }
    if (text[parent] !== openObject) return null;
    while (children.next()) {
      const { from, start } = children;
      if (start - 1 - from === pick.length && sameBytes(text, from, pick, 0, pick.length))
        return children;
    }
    return null;
  }

  private slice(parent: number, { from, to, by }: Slice, visit: (child: Position) => void): void {
    const { text, budget } = this;
    if (text[parent] !== openArray) return;
    const count = from < 0 || to < 0 ? countOf(text, parent, budget) : 0;
    const first = from < 0 ? Math.max(0, count + from) : from;
    const end = to < 0 ? count + to : to;
    const children = new Children(text, parent, budget);
    for (let index = 0; index < end && children.next(); index++)
      if (index >= first && (index - first) % by === 0) visit(children);
  }

  private passes(test: Test, current: Position): boolean {
    this.budget.pay(price.visit);
    if ("tests" in test) {
      const passes = (part: Test): boolean => this.passes(part, current);
      return test.kind === "and" ? test.tests.every(passes) : test.tests.some(passes);
    }
    if (test.kind === "exists") {
      const values = this.evaluate(test.operand, current);
      this.release(test.operand, values);
      return values.length > 0;
    }
    if (test.kind === "!=") return !this.anyPair(test, current, holds["=="]);
    return this.anyPair(test, current, holds[test.kind]);
  }

  /** As in Redis, a comparison holds if it holds for any value on the left and any on the right. */
  private anyPair(
    { left, right, needsScalars }: Comparison,
    current: Position,
    accepts: (order: number) => boolean,
  ): boolean {
    const { budget } = this;
    const ones = this.evaluate(left, current);
    const others = this.evaluate(right, current);
    this.release(left, ones);
    this.release(right, others);
    const pairs = ones.length * others.length;
    if (pairs === 0) return false;
    for (const one of ones) {
      for (const other of others) {
        // The price of a test covers a single pair.
        if (pairs > 1) budget.pay(price.visit);
        if (needsScalars && opens(this.textOf(left)[one.start])) continue;
        const order = compareValues(this.textOf(left), one, this.textOf(right), other, budget);
        if (accepts(order)) return true;
      }
    }
    return false;
  }

  /** The values of an `@` operand take memory only until its test ends. */
  private release({ kind }: Operand, { length }: readonly Range[]): void {
    if (kind === "current") this.budget.held -= (length - (length % heldMatches)) * matchBytes;
  }

  private textOf(operand: Operand): Buffer {
    return operand.kind === "constant" ? operand.text : this.text;
  }

  private evaluate(operand: Operand, current: Position): readonly Range[] {
    if (operand.kind === "constant") return [wholeOf(operand.text)];
    if (operand.kind === "current") return this.valuesOf(operand, current);
    this.fromRoot ??= new Map();
    const values = this.fromRoot.get(operand) ?? this.valuesOf(operand, { from: 0, start: 0 });
    this.fromRoot.set(operand, values);
    return values;
  }

  private valuesOf({ steps, allowsSeveral }: PathOperand, origin: Position): Range[] {
    if (!allowsSeveral) return this.onlyMatch(steps, origin);
    const values: Range[] = [];
    this.walk(steps, 0, origin, 0, ({ start }) => {
      if (values.length === matchesMax) throw limitError("JSON_TOO_MANY_MATCHES");
      this.budget.pay(price.visit);
      keep(values, { start, end: this.endOf(start) }, this.budget);
    });
    return values;
  }

  private onlyMatch(steps: readonly Step[], origin: Position): Range[] {
    let count = 0;
    let start = 0;
    this.walk(steps, 0, origin, 0, (position) => {
      count++;
      start = position.start;
    });
    return count === 1 ? [{ start, end: this.endOf(start) }] : [];
  }
}
