/**
 * Builds containers such as XGROUP and SCRIPT, which find and run their subcommands.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";
import { Args } from "./args.ts";
import { type CommandSpec, defineCommand } from "./command.ts";
import { arityFits, wrongArity } from "./errors.ts";

/** A subcommand with arguments that it does not know. @param container - In lower case. */
export const subcommandSyntax = (container: string, subcommand: string): CommandError =>
  new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. ` +
      `Try ${container.toUpperCase()} HELP.`,
  );

/** The subcommand that the first argument names. */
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

/** The name in lower case, the group, and the first version of Redis with this container. */
export type Container = Pick<CommandSpec, "name" | "group" | "since">;

export function defineContainer(
  { name, group, since }: Container,
  summary: string,
  subcommands: readonly CommandSpec[],
): CommandSpec<ContainerCall> {
  const find = (args: Args): CommandSpec => {
    const found = subcommandOf({ name, subcommands }, args);
    if (found !== undefined) return found;
    const given = args.beginningInC(0);
    const help = `${name.toUpperCase()} HELP`;
    throw new CommandError(`ERR unknown subcommand '${given}'. Try ${help}.`);
  };
  return defineCommand<ContainerCall>({
    name,
    code: 0,
    arity: -2,
    flags: [],
    keys: { first: 0, last: 0, step: 0 },
    group,
    since,
    summary,
    complexity: "Depends on subcommand.",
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

/** The subcommand HELP. */
export function defineHelp(
  { name, group, since }: Container,
  lines: readonly string[],
): CommandSpec<null> {
  const usage = "<subcommand> [<arg> [value] [opt] ...]. Subcommands are:";
  const all = [`${name.toUpperCase()} ${usage}`, ...lines, "HELP", "    Prints this help."];
  return defineCommand<null>({
    name: `${name}|help`,
    code: 0,
    arity: 2,
    flags: ["loading", "stale"],
    keys: { first: 0, last: 0, step: 0 },
    group,
    since,
    summary: "Show helpful text about the different subcommands",
    complexity: "O(1)",
    parse: () => null,
    run(_context, _parsed, reply) {
      reply.array(all.length);
      for (const line of all) reply.simple(line);
    },
  });
}
