/**
 * ACL SETUSER username [rule ...]. Creates or changes a user. O(N) rules. +OK when the change is
 * durable.
 * @module
 */
import { adminFlags, command } from "../../define.ts";

export const setuser = command({
  name: "setuser",
  arity: -3,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Modify or create the rules for a specific ACL user",
  complexity: "O(N). Where N is the number of rules provided.",
  audited: () => null,
  answersLater: () => true,
  run: async ({ server, args, reply }) => {
    const [name = "", ...rules] = Array.from({ length: args.count }, (_, n) => args.text(n));
    await server.users.set(name, rules);
    reply.ok();
  },
});
