/**
 * ACL UNBLOCK [username]. Unblocks the commands that have crashed a node, and clears the record of
 * those crashes. Without a name, it applies to all users, and resumes suspended jobs and indexes.
 * Returns the number of commands whose record was removed. Redis does not have this command.
 * @module
 */
import { wrongArity } from "../../../../../state/commands/errors.ts";
import { liftBlocks } from "../../../../../stored-settings/blocked-commands.ts";
import { userSubject } from "../../../audit.ts";
import { adminFlags, command, forAllNodes } from "../../define.ts";

export const unblock = command({
  name: "unblock",
  tips: forAllNodes,
  arity: -2,
  flags: adminFlags,
  summary: "Unblocks commands that caused the node to restart",
  complexity: "O(users)",
  arguments: "username?",
  audited: () => null,
  answersLater: () => true,
  run: async ({ server, args, reply, audit }) => {
    if (args.count > 1) throw wrongArity("acl|unblock");
    const name = args.count === 0 ? null : args.text(0);
    if (name !== null && server.users.get(name)) audit?.about([{ subject: userSubject(name) }]);
    reply.integer(await liftBlocks(server.users.rows, name, server.host.clock.nowMs()));
  },
});
