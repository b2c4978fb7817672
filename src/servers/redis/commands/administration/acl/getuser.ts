/**
 * ACL GETUSER username. The flags, password digests and rules of a user; nil if there is none.
 * @module
 */
import { describeSelector } from "../../../../../state/acl/describe.ts";
import type { Selector } from "../../../../../state/acl/selector.ts";
import type { Call } from "../../../context.ts";
import { adminFlags, bulkLatin1, command } from "../../define.ts";

function writeSelector(call: Call, selector: Selector): void {
  const { commands, keys, channels } = describeSelector(selector);
  for (const [name, rules] of Object.entries({ commands, keys, channels })) {
    call.reply.bulkText(name);
    bulkLatin1(call, rules);
  }
}

export const getuser = command({
  name: "getuser",
  arity: 3,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Shows the flags, password digests and rules of one user",
  complexity: "O(rules of the user)",
  arguments: "username",
  run: (call) => {
    const { server, args, reply } = call;
    const user = server.users.get(args.text(0));
    if (user === undefined) {
      reply.nil();
      return;
    }
    const { flags, passwords, root, selectors } = user;
    reply.map(6);
    reply.bulkText("flags");
    reply.set(flags.length);
    for (const flag of flags) reply.bulkText(flag);
    reply.bulkText("passwords");
    reply.array(passwords.length);
    for (const digest of passwords) reply.bulkText(digest);
    writeSelector(call, root);
    reply.bulkText("selectors");
    reply.array(selectors.length);
    for (const selector of selectors) {
      reply.map(3);
      writeSelector(call, selector);
    }
  },
});
