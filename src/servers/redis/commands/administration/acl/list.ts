/**
 * ACL LIST. One line for each user, as in an ACL file.
 * @module
 */
import { lineOf } from "../../../acl-file.ts";
import { adminFlags, bulkLatin1, command } from "../../define.ts";

export const list = command({
  name: "list",
  arity: 2,
  flags: adminFlags,
  since: "6.0.0",
  summary: "List the current ACL rules in ACL config file format",
  complexity: "O(N). Where N is the number of configured users.",
  run: (call) => {
    const { all } = call.server.users;
    call.reply.array(all.length);
    for (const user of all) bulkLatin1(call, lineOf(user));
  },
});
