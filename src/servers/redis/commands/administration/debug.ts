/**
 * DEBUG subcommand [argument ...]: the subcommands that client test suites use.
 * `enable-debug-command` must allow it; the default is "no". As in Redis, DEBUG is a single
 * command of the table. Restrictions therefore apply to all of its subcommands.
 * @module
 */
import type { Args } from "../../../../state/commands/args.ts";
import { helpSummary, writeHelp } from "../../../../state/commands/container.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call } from "../../context.ts";
import { adminFlags, command } from "../define.ts";
import { digest, digestValue } from "./debug/digest.ts";
import { object } from "./debug/object.ts";
import { populate } from "./debug/populate.ts";
import { protocol } from "./debug/protocol.ts";
import type { DebugSubcommand } from "./debug/subcommand.ts";
import { switches } from "./debug/switches.ts";

const subcommands: readonly DebugSubcommand[] = [
  digest,
  digestValue,
  object,
  populate,
  protocol,
  ...switches,
].sort((a, b) => (a.name < b.name ? -1 : 1));

function subcommandOf(args: Args): DebugSubcommand | undefined {
  const count = args.count - 1;
  return subcommands.find(
    ({ name, argumentsMin, argumentsMax }) =>
      args.is(0, name) && count >= argumentsMin && count <= argumentsMax,
  );
}

/**
 * Advances `args` past the subcommand while it starts, then restores them, because SLOWLOG needs
 * all arguments.
 */
function perform(call: Call, subcommand: DebugSubcommand): void | Promise<void> {
  const { args } = call;
  args.first++;
  args.count--;
  try {
    return subcommand.run(call);
  } finally {
    args.first--;
    args.count++;
  }
}

export const debug = command({
  name: "debug",
  arity: -2,
  flags: adminFlags,
  since: "1.0.0",
  summary: "Provides the helpers that client test suites use",
  complexity: "That of the subcommand",
  isSystem: true,
  audited: ({ args }) => {
    const subcommand = subcommandOf(args)?.name;
    return subcommand === undefined ? null : { subcommand };
  },
  answersLater: (args) => subcommandOf(args)?.later === true,
  run: (call) => {
    const { args, reply } = call;
    if (args.count === 1 && args.is(0, "help")) {
      writeHelp(reply, "debug", [...subcommands, { name: "help", summary: helpSummary }]);
      return;
    }
    const subcommand = subcommandOf(args);
    if (subcommand !== undefined) return perform(call, subcommand);
    const given = args.beginningInC(0);
    throw new CommandError(
      `ERR unknown subcommand or wrong number of arguments for '${given}'. Try DEBUG HELP.`,
    );
  },
});
