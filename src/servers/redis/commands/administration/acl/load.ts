/**
 * ACL LOAD. Replaces all users with those in the ACL file. If the file has an error, nothing
 * changes.
 * @module
 */

import { parseFile } from "../../../../../state/acl/file.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { loadUsers } from "../../../../../stored-settings/startup/load.ts";
import { subjectOfChange } from "../../../audit.ts";
import { awaitFollowers } from "../../../config/group.ts";
import { adminFlags, command } from "../../define.ts";
import { fileOf, withFile } from "./save.ts";

const unchanged =
  "WARNING: ACL errors detected, no change to the previously active ACL rules was performed";

export const load = command({
  name: "load",
  arity: 2,
  flags: adminFlags,
  since: "6.0.0",
  summary: "Replaces all users with those in the ACL file",
  complexity: "O(users)",
  audited: () => null,
  answersLater: () => true,
  run: async ({ server, client, reply, audit }) => {
    const { users, host } = server;
    const file = fileOf(server);
    const text = await withFile(() => file.read());
    const found = parseFile(file.path, text, users.options, host.sha256);
    if (found.errors.length > 0)
      throw new CommandError(`ERR ${[...found.errors, unchanged].join(" ")}`);
    const changes = await loadUsers(users, found.users, text);
    audit?.about(changes.map(subjectOfChange));
    const isDeleted = users.get(client.session.user.name) === undefined;
    if (!isDeleted) await awaitFollowers(server);
    reply.ok();
    if (isDeleted) client.closeAfterReplies();
  },
});
