/**
 * ACL SETUSER username [rule ...]. Creates or changes a user. +OK when the change is
 * durable.
 * @module
 */
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { awaitFollowers } from "../../../config/group.ts";
import { adminFlags, command, forAllNodes } from "../../define.ts";
import { reportChanges } from "./changes.ts";

/**
 * Applying rules takes quadratic time in their number, and the work is repeated at every startup.
 */
export const rulesMax = 10_000;

export const setuser = command({
  name: "setuser",
  tips: forAllNodes,
  arity: -3,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Applies rules to a user, creating the user if necessary",
  complexity: "O(rules)",
  arguments: "username rule?*",
  audited: () => null,
  answersLater: () => true,
  run: async (call) => {
    const { server, args, reply } = call;
    const [name = "", ...rules] = Array.from({ length: args.count }, (_, n) => args.text(n));
    if (rules.reduce((sum, rule) => sum + rule.split(" ", rulesMax + 1).length, 0) > rulesMax)
      throw new CommandError(`ERR too many rules; give at most ${rulesMax} in one command`);
    const changes = await server.users.set(name, rules);
    reportChanges(call, changes);
    await awaitFollowers(server);
    reply.ok();
  },
});
