/**
 * Limits the work of server commands that match patterns against many names.
 * @module
 */
import { Budget, budgetMax } from "../../../state/keyspace/budget.ts";
import type { ServerContext } from "../context.ts";

/** Returns a budget for one command, with half of `work-budget` and the time limit of a read. */
export function serverBudget({ engine, host }: ServerContext): Budget {
  const budget = new Budget();
  budget.allow(Number(engine.settings.get("work-budget") ?? budgetMax) / 2);
  const msMax = Number(engine.settings.get("busy-reply-threshold") ?? 0);
  const endMs = host.clock.monotonicMs() + msMax;
  if (msMax > 0) budget.limitTime({ hasPassed: () => host.clock.monotonicMs() >= endMs });
  return budget;
}
