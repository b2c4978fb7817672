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
import type { JsonPath, Operand, Operator, Step, Test } from "./path.ts";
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
    const count = matches.push({ from, start, end: search.endOf(start), depth });
    if (count % heldMatches === 0) budget.hold(heldMatches * matchBytes);
  });
  return matches;
}

type Position = Pick<Member, "from" | "start">;
/** The position is valid only during the call. */
type Visitor = (position: Position, depth: number) => void;
type Slice = Extract<Step, { kind: "slice" }>;

const holds: Readonly<Record<Operator, (order: number) => boolean>> = {
  "==": (order) => order === 0,
  "!=": (order) => order !== 0,
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  ">": (order) => order > 0,
  ">=": (order) => order >= 0,
};

class Search {
  private readonly text: Buffer;
  private readonly budget: Budget;
  /** The values of operands that begin with `$`, which are the same for every tested child. */
  private fromRoot: Map<Operand, Range | null> | null = null;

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
        const child = this.child(start, pick);
        if (child !== null) this.walk(steps, n + 1, child, depth + 1, visit);
      }
    } else if (step.kind === "slice") {
      this.slice(start, step, (child) => this.walk(steps, n + 1, child, depth + 1, visit));
    } else {
      if (step.kind === "descend") this.walk(steps, n + 1, position, depth, visit);
      const next = step.kind === "descend" ? n : n + 1;
      for (const child = new Children(text, start, budget); child.next(); )
        if (step.kind !== "filter" || this.passes(step.test, child))
          this.walk(steps, next, child, depth + 1, visit);
    }
  }

  /** @param pick - A quoted name, or an index. A negative index counts from the end. */
  private child(parent: number, pick: Buffer | number): Position | null {
    const { text, budget } = this;
    const children = new Children(text, parent, budget);
    if (typeof pick === "number") {
      if (text[parent] !== openArray) return null;
      const index = pick < 0 ? countOf(text, parent, budget) + pick : pick;
      return index >= 0 && children.skip(index + 1) ? children : null;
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
    if (test.kind === "exists") return this.evaluate(test.operand, current) !== null;
    const left = this.evaluate(test.left, current);
    const right = this.evaluate(test.right, current);
    if (left === null || right === null) return test.kind === "!=";
    const leftText = this.textOf(test.left);
    const rightText = this.textOf(test.right);
    return holds[test.kind](compareValues(leftText, left, rightText, right, this.budget));
  }

  private textOf(operand: Operand): Buffer {
    return operand.kind === "constant" ? operand.text : this.text;
  }

  /** As in Redis, a path has a value only if it has exactly one match. */
  private evaluate(operand: Operand, current: Position): Range | null {
    if (operand.kind === "constant") return wholeOf(operand.text);
    if (operand.kind === "current") return this.onlyMatch(operand.steps, current);
    this.fromRoot ??= new Map();
    if (!this.fromRoot.has(operand))
      this.fromRoot.set(operand, this.onlyMatch(operand.steps, { from: 0, start: 0 }));
    return this.fromRoot.get(operand) ?? null;
  }

  private onlyMatch(steps: readonly Step[], origin: Position): Range | null {
    let count = 0;
    let start = 0;
    this.walk(steps, 0, origin, 0, (position) => {
      count++;
      start = position.start;
    });
    return count === 1 ? { start, end: this.endOf(start) } : null;
  }
}
