/**
 * ACL USERS. The names of all users.
 * @module
 */
import { adminFlags, bulkLatin1, command } from "../../define.ts";

export const users = command({
  name: "users",
  arity: 2,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Lists all user names",
  complexity: "O(users)",
  run: (call) => {
    const { all } = call.server.users;
    call.reply.array(all.length);
    for (const { name } of all) bulkLatin1(call, name);
  },
});
