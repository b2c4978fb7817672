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
  private readonly procedures: readonly string[];
  private readonly conditions: readonly Condition[];

  constructor(
    histories: readonly string[],
    procedures: readonly string[],
    allowed: readonly Condition[] = conditions,
  ) {
    this.conditions = allowed;
    this.histories = histories;
    this.procedures = procedures;
  }

  /** All combinations, by their kind. */
  get combinations(): Record<string, string[]> {
    const product = (firsts: readonly string[], combine: typeof after) =>
      firsts.flatMap((first) => this.procedures.map((name) => combine(first, name)));
    return {
      "procedures after histories": product(this.histories, inHistory),
      "ordered pairs": product(this.procedures, after),
      "procedures under conditions": product(this.conditions, under),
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
    const missingShare = (combine: typeof after, first: string) =>
      missing(this.procedures.map((name) => combine(first, name))) / this.procedures.length;
    if (steps.length === 0) {
      const name = best(choices, this.histories, (one) => Math.ceil(missingShare(inHistory, one)));
      const condition = choices.of(this.conditions);
      return { name, condition: condition === "node-down" ? "follower" : condition };
    }
    const all = this.procedures.flatMap((name) =>
      this.conditions.map((condition) => ({ name, condition })),
    );
    // Break ties in favour of the step that has the most untested successors.
    const scoreOf = (step: Step) =>
      missing(coveredBy([...steps, step])) / (deferred.includes(step.name) ? 8 : 1) +
      missingShare(after, step.name) / 2;
    return best(choices, all, scoreOf);
  }
}
