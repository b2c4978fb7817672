/**
 * ACL LIST. One line for each user, as in an ACL file.
 * @module
 */
import { lineOf } from "../../../../../state/acl/file.ts";
import { adminFlags, bulkLatin1, command } from "../../define.ts";

export const list = command({
  name: "list",
  arity: 2,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Shows every user in the format of an ACL file",
  complexity: "O(users)",
  run: (call) => {
    const { all } = call.server.users;
    call.reply.array(all.length);
    for (const user of all) bulkLatin1(call, lineOf(user));
  },
});
