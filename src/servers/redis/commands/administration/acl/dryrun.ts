/**
 * ACL DRYRUN username command [arg ...]. +OK if the user could run the command, or the reason why
 * not. The command does not run.
 * @module
 */
import { Args } from "../../../../../state/commands/args.ts";
import { arityFits, wrongArity } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call, TableEntry } from "../../../context.ts";
import { adminFlags, bulkLatin1, command } from "../../define.ts";

/** Returns the command that follows the user name, and its arguments. @throws CommandError */
function commandOf({ server, args }: Call): { readonly entry: TableEntry; readonly inner: Args } {
  const inner = Object.assign(new Args(), args, { first: args.first + 2, count: args.count - 2 });
  let entry = server.table.find(args.buffer, args.start(1), args.end(1)) ?? undefined;
  const contained = entry?.subcommands ?? null;
  if (contained !== null && inner.count > 0) {
    entry = contained.get(inner.beginning(0, 64).toLowerCase());
    inner.first++;
    inner.count--;
  }
  if (entry === undefined) throw new CommandError(`ERR Command '${args.text(1)}' not found`);
  if (!arityFits(entry.arity, args.count - 2)) throw wrongArity(entry.name);
  return { entry, inner };
}

export const dryrun = command({
  name: "dryrun",
  arity: -4,
  flags: adminFlags,
  since: "7.0.0",
  summary: "Checks a user's permission for a command without running it",
  complexity: "O(arguments * rules of the user)",
  arguments: "username command arg?*",
  run: (call) => {
    const { server, client, args, reply } = call;
    const user = server.users.get(args.text(0));
    if (user === undefined) throw new CommandError(`ERR User '${args.text(0)}' not found`);
    const { entry, inner } = commandOf(call);
    const { db } = client.session;
    const denial = entry.flags.has("no_auth") ? null : user.denial(entry.access, inner, db);
    if (denial === null) reply.ok();
    else if (denial.reason === "command")
      bulkLatin1(call, `User ${user.name} has no permissions to run the '${entry.name}' command`);
    else if (denial.reason === "database") {
      const name = denial.at < 0 ? entry.name : inner.text(denial.at);
      bulkLatin1(call, `User ${user.name} has no permissions to access database ${name}`);
    } else {
      const name = inner.text(denial.at);
      bulkLatin1(
        call,
        `User ${user.name} has no permissions to access the '${name}' ${denial.reason}`,
      );
    }
  },
});
