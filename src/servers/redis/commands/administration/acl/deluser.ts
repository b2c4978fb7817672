/**
 * ACL DELUSER username [username ...]. Deletes users and closes their connections. Returns the
 * number of users that existed.
 * @module
 */
import { awaitFollowers } from "../../../config/group.ts";
import { adminFlags, command, forAllNodes } from "../../define.ts";
import { reportChanges } from "./changes.ts";

export const deluser = command({
  name: "deluser",
  tips: forAllNodes,
  arity: -3,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Deletes users and closes their connections",
  complexity: "O(named users + connections)",
  arguments: "username*",
  audited: () => null,
  answersLater: () => true,
  run: async (call) => {
    const { server, client, args, reply } = call;
    const names = Array.from({ length: args.count }, (_, n) => args.text(n));
    const changes = await server.users.delete(names);
    reportChanges(call, changes);
    // A deleted user's connection is closed immediately.
    const isOwn = names.includes(client.session.user.name);
    if (!isOwn) await awaitFollowers(server);
    reply.integer(changes.length);
    if (isOwn) client.closeAfterReplies();
  },
});
