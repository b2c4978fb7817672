/**
 * Runs a data command: checks the arity, calls `parse` and `run`, and converts a CommandError into
 * the reply. A command throws before it writes or changes anything, so the error is the complete
 * reply.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Reply } from "../../resp/reply.ts";
import { type Budget, price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import type { Args } from "./args.ts";
import type { CommandContext, CommandSpec } from "./command.ts";
import { arityFits, wrongArity } from "./errors.ts";

/**
 * Writes exactly one reply. Rethrows all errors except CommandErrors.
 * @returns the error reply; null if the command succeeded.
 */
export function runCommand(
  spec: CommandSpec,
  context: CommandContext,
  args: Args,
  reply: Reply,
): string | null {
  try {
    if (!hasArity(spec, args)) throw wrongArity(spec.name);
    context.keyspace.beginCommand(spec.code === 0, spec.touches !== false);
    payForArguments(context.keyspace.budget, spec, args);
    spec.run(context, spec.parse(args), reply);
    return null;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    reply.error(error.message);
    return error.message;
  }
}

/**
 * Starts a command by charging for the work that is linear in its arguments. A write may change an
 * element for each of them, and store their bytes.
 * @throws OverBudget
 */
export function payForArguments(budget: Budget, spec: CommandSpec, args: Args): void {
  const { count, starts, ends, first } = args;
  let bytes = 0;
  for (let n = first; n < first + count; n++) bytes += ends[n] - starts[n];
  const units = price.command + count * (spec.cost.argumentUnits ?? price.argument);
  budget.isStrict = spec.code === 0;
  budget.held = 0;
  budget.pay(units + bytes * price.copiedByte);
  if (!budget.isStrict) budget.need(count * price.change, bytes + 1);
}

/** See `CostHints.pops`. */
export function popsOf(spec: CommandSpec, args: Args): number {
  if (spec.cost.pops === undefined) return 0;
  try {
    return spec.cost.pops(spec.parse(args));
  } catch (error) {
    // The command itself replies with this error.
    if (!(error instanceof CommandError)) throw error;
    return 0;
  }
}

/** @param args - Without the names of the command and its subcommand. */
export function hasArity({ isSubcommand, arity }: CommandSpec, { count }: Args): boolean {
  // The arity of a subcommand counts both names.
  return arityFits(arity, isSubcommand ? count + 1 : count);
}

/**
 * True if the write needs no log entry, because it changes nothing, or because it is a read for
 * clients and its reply is an error.
 */
export function changesNothing(spec: CommandSpec, context: CommandContext, args: Args): boolean {
  try {
    return spec.changesNothing?.(context, spec.parse(args)) === true;
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof StrongroomError)) throw error;
    return !spec.flags.includes("write");
  }
}
