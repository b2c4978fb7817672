/**
 * ACL SETUSER username [rule ...]. Creates or changes a user. +OK when the change is
 * durable.
 * @module
 */
import { awaitFollowers } from "../../../config/group.ts";
import { adminFlags, command } from "../../define.ts";

export const setuser = command({
  name: "setuser",
  arity: -3,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Applies rules to a user, who is created if necessary",
  complexity: "O(rules)",
  arguments: "username rule?*",
  audited: () => null,
  answersLater: () => true,
  run: async ({ server, args, reply }) => {
    const [name = "", ...rules] = Array.from({ length: args.count }, (_, n) => args.text(n));
    await server.users.set(name, rules);
    await awaitFollowers(server);
    reply.ok();
  },
});
