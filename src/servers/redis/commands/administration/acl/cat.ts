/**
 * ACL CAT [category]. Lists the categories, or the commands in one category.
 * @module
 */

import { idsIn } from "../../../../../state/acl/catalog.ts";
import { categories } from "../../../../../state/commands/command.ts";
import { subcommandSyntax } from "../../../../../state/commands/container.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { command, sessionFlags } from "../../define.ts";

export const cat = command({
  name: "cat",
  arity: -2,
  flags: sessionFlags,
  since: "6.0.0",
  summary: "Lists all categories, or the commands in one of them",
  complexity: "O(commands)",
  arguments: "category?",
  run: ({ server, args, reply }) => {
    if (args.count > 1) throw subcommandSyntax("acl", "cat");
    const ids = args.count === 0 ? [] : idsIn(args.text(0));
    if (ids === undefined) throw new CommandError(`ERR Unknown category '${args.text(0)}'`);
    const found = server.table.all
      .filter(({ access }) => ids.includes(access.id))
      .map(({ name }) => name);
    const names = args.count === 0 ? categories : found;
    reply.array(names.length);
    for (const name of names) reply.bulkText(name);
  },
});
