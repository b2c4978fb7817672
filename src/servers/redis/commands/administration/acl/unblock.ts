/**
 * ACL UNBLOCK [username]. Lifts the blocks of commands that have made the node drop log entries,
 * and forgets those drops. Without a name, for all users and for the node's own jobs. The number of
 * commands whose record was removed. Redis does not have this command.
 * @module
 */
import { wrongArity } from "../../../../../state/commands/errors.ts";
import { adminFlags, command, forAllNodes } from "../../define.ts";

export const unblock = command({
  name: "unblock",
  tips: forAllNodes,
  arity: -2,
  flags: adminFlags,
  summary: "Lifts the blocks of commands that have made the node restart",
  complexity: "O(users)",
  arguments: "username?",
  audited: () => null,
  answersLater: () => true,
  run: async ({ server, args, reply }) => {
    if (args.count > 1) throw wrongArity("acl|unblock");
    reply.integer(await server.users.unblock(args.count === 0 ? null : args.text(0)));
  },
});
