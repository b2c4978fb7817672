/**
 * Limits the server commands that compare patterns with many names.
 * @module
 */
import { Budget, budgetMax } from "../../../state/keyspace/budget.ts";
import type { ServerContext } from "../context.ts";

/** A budget for one command: half of `work-budget`. */
export function serverBudget({ engine }: ServerContext): Budget {
  const budget = new Budget();
  budget.allow(Number(engine.settings.get("work-budget") ?? budgetMax) / 2);
  return budget;
}
