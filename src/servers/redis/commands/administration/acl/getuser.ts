/**
 * ACL GETUSER username. The flags, password digests and rules of a user; nil if there is none.
 * @module
 */
import { describeSelector } from "../../../../../state/acl/describe.ts";
import type { Selector } from "../../../../../state/acl/selector.ts";
import type { Call } from "../../../context.ts";
import { adminFlags, bulkLatin1, command } from "../../define.ts";

/** Valkey's field "databases" appears only if it restricts the user, because Redis lacks it. */
function fieldsOf(selector: Selector): [name: string, rules: string][] {
  const { commands, keys, channels, databases } = describeSelector(selector);
  return Object.entries({ commands, keys, channels, ...(databases === "" ? {} : { databases }) });
}

function writeSelector(call: Call, selector: Selector): void {
  for (const [name, rules] of fieldsOf(selector)) {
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
    reply.map(3 + fieldsOf(root).length);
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
      reply.map(fieldsOf(selector).length);
      writeSelector(call, selector);
    }
  },
});
