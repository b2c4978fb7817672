/**
 * Chooses the steps of a walk, and prefers combinations that no walk has covered yet. A combination
 * is a procedure anywhere after a history, directly after another procedure, or under a condition.
 * @module
 */
import type { Choices } from "../differential/random.ts";

export const conditions = ["leader", "follower", "node-down", "interrupted"] as const;
export type Condition = (typeof conditions)[number];

export interface Step {
  /** A history in the first step of a walk, and a procedure in the others. */
  readonly name: string;
  readonly condition: Condition;
}

const inHistory = (history: string, name: string) => `${name} in history ${history}`;
const after = (previous: string, name: string) => `${name} after ${previous}`;
const under = (condition: string, name: string) => `${name} with ${condition}`;

/** The combinations that the last of these steps covers. */
export function coveredBy([history, ...steps]: readonly Step[]): string[] {
  const [last, previous] = steps.toReversed();
  if (last === undefined) return [];
  const pairs = previous === undefined ? [] : [after(previous.name, last.name)];
  return [inHistory(history.name, last.name), under(last.condition, last.name), ...pairs];
}

function best<T>(choices: Choices, items: readonly T[], scoreOf: (item: T) => number): T {
  const highest = Math.max(...items.map(scoreOf));
  return choices.of(items.filter((item) => scoreOf(item) === highest));
}

export class Planner {
  private readonly histories: readonly string[];
  private readonly proceduresOf: (history: string) => string[];
  private readonly conditions: readonly Condition[];

  constructor(
    histories: readonly string[],
    procedures: readonly string[],
    allowed: readonly Condition[] = conditions,
    appliesTo = (_history: string, _name: string) => true,
  ) {
    this.conditions = allowed;
    this.proceduresOf = (history) => procedures.filter((name) => appliesTo(history, name));
    this.histories = histories.filter((history) => this.proceduresOf(history).length > 0);
  }

  /** All combinations, by their kind. */
  get combinations(): Record<string, string[]> {
    return this.combinationsIn(this.histories);
  }

  private combinationsIn(histories: readonly string[]): Record<string, string[]> {
    const { proceduresOf } = this;
    const product = (firstsOf: (history: string) => readonly string[], combine: typeof after) => {
      const all = histories.flatMap((one) =>
        firstsOf(one).flatMap((first) => proceduresOf(one).map((name) => combine(first, name))),
      );
      return [...new Set(all)];
    };
    return {
      "procedures after histories": product((history) => [history], inHistory),
      "ordered pairs": product(proceduresOf, after),
      "procedures under conditions": product(() => this.conditions, under),
    };
  }

  /** @param deferred - Procedures to choose only if no other one covers anything new. */
  next(
    steps: readonly Step[],
    covered: ReadonlySet<string>,
    choices: Choices,
    deferred: readonly string[] = [],
  ): Step {
    const missing = (all: readonly string[]) => all.filter((one) => !covered.has(one)).length;
    if (steps.length === 0) {
      const incompleteKinds = (history: string) =>
        Object.values(this.combinationsIn([history])).filter((all) => missing(all) > 0).length;
      const name = best(choices, this.histories, incompleteKinds);
      const condition = choices.of(this.conditions);
      return { name, condition: condition === "node-down" ? "follower" : condition };
    }
    const procedures = this.proceduresOf(steps[0].name);
    const all = procedures.flatMap((name) =>
      this.conditions.map((condition) => ({ name, condition })),
    );
    // Break ties in favour of the step that has the most untested successors.
    const scoreOf = (step: Step) =>
      missing(coveredBy([...steps, step])) / (deferred.includes(step.name) ? 8 : 1) +
      missing(procedures.map((name) => after(step.name, name))) / procedures.length / 2;
    return best(choices, all, scoreOf);
  }
}
