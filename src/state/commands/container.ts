/**
 * Builds containers such as XGROUP and SCRIPT, which dispatch to their subcommands.
 * @module
 */
import type { Reply } from "../../resp/reply.ts";
import { price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { Args } from "./args.ts";
import { type CommandSpec, defineCommand } from "./command.ts";
import { arityFits, wrongArity } from "./errors.ts";
import { usageOf } from "./syntax.ts";

/** The error for a subcommand with unknown arguments. @param container - In lower case. */
export const subcommandSyntax = (container: string, subcommand: string): CommandError =>
  new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. ` +
      `Try ${container.toUpperCase()} HELP.`,
  );

/** The subcommand that the first argument selects. */
export function subcommandOf(
  { name, subcommands }: Pick<CommandSpec, "name" | "subcommands">,
  args: Args,
): CommandSpec | undefined {
  if (args.count === 0) return undefined;
  return subcommands?.find((spec) => args.is(0, spec.name.slice(name.length + 1)));
}

/** The subcommand with its parsed arguments. */
export interface ContainerCall {
  readonly subcommand: CommandSpec;
  readonly inner: unknown;
}

/** A subcommand as HELP shows it. `name` may begin with the container's name and "|". */
type HelpRow = Pick<CommandSpec, "name" | "summary" | "arguments">;

export const helpSummary = "Lists the subcommands with their arguments";

/** Writes the HELP reply: a title, then the syntax and the summary of each subcommand. */
export function writeHelp(reply: Reply, container: string, rows: readonly HelpRow[]): void {
  reply.array(1 + 2 * rows.length);
  reply.simple(`${container.toUpperCase()} <subcommand> [argument ...], with one of these:`);
  for (const row of rows) {
    reply.simple(usageOf(row.name.replace(`${container}|`, ""), row.arguments));
    reply.simple(`    ${row.summary}.`);
  }
}

interface Container extends Pick<CommandSpec, "name" | "group" | "summary" | "readKind"> {
  readonly since?: string;
  /** The first Redis version with HELP, if it was added later than the container. */
  readonly helpSince?: string;
}

/** Defines a container with these subcommands plus HELP. */
export function defineContainer(
  { helpSince, ...container }: Container,
  others: readonly CommandSpec[],
): CommandSpec<ContainerCall> {
  const { name } = container;
  const common = { ...container, code: 0, keys: { first: 0, last: 0, step: 0 } };
  const help = defineCommand<null>({
    ...common,
    ...(helpSince === undefined ? {} : { since: helpSince }),
    name: `${name}|help`,
    arity: 2,
    flags: ["loading", "stale"],
    summary: helpSummary,
    complexity: "O(1)",
    parse: () => null,
    run({ db }, _parsed, reply) {
      // Two lines for each subcommand.
      db.budget.pay(2 * subcommands.length * price.kept);
      writeHelp(reply, name, subcommands);
    },
  });
  const subcommands: readonly CommandSpec[] = [...others, help];
  const find = (args: Args): CommandSpec => {
    const found = subcommandOf({ name, subcommands }, args);
    if (found !== undefined) return found;
    const given = args.beginningInC(0);
    throw new CommandError(`ERR unknown subcommand '${given}'. Try ${name.toUpperCase()} HELP.`);
  };
  return defineCommand<ContainerCall>({
    ...common,
    arity: -2,
    flags: [],
    subcommands,
    parse(args) {
      const subcommand = find(args);
      if (!arityFits(subcommand.arity, args.count)) throw wrongArity(subcommand.name);
      // Some subcommands keep their arguments until they run.
      const inner = new Args();
      Object.assign(inner, args, { first: args.first + 1, count: args.count - 1 });
      return { subcommand, inner: subcommand.parse(inner) };
    },
    run: (context, { subcommand, inner }, reply) => subcommand.run(context, inner, reply),
  });
}
