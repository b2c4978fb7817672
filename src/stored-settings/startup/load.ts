/**
 * Loads an ACL file by command, and records it as this node's file.
 * @module
 */

import type { User } from "../../state/acl/user.ts";
import { defaultName } from "../../state/acl/user.ts";
import { credentialsOf, passwordSetting, withCredentials } from "../grants.ts";
import type { UserChange, UserDirectory } from "../users.ts";
import { droppedPasswords, lineOptions } from "./lines.ts";

/** Those of "default" without the ones that the file has lost, unless none would be left. */
function keptCredentials(users: UserDirectory): readonly string[] {
  const dropped = new Set(droppedPasswords(users, undefined));
  const present = credentialsOf(users.default);
  const kept = present.filter((one) => !dropped.has(one));
  return kept.length > 0 ? kept : present;
}

/**
 * Replaces all users with those in a file. As a command, it may bring back any grant.
 * @param hasPassword - True if the node has `requirepass`, which a line without passwords
 *   then does not remove.
 * @throws CommandError if the node does not accept writes.
 */
export function loadUsers(
  users: UserDirectory,
  found: ReadonlyMap<string, User>,
  text: string,
  hasPassword = false,
): Promise<UserChange[]> {
  return users.update(() => {
    const next = users.replacedBy(found);
    const line = found.get(defaultName);
    if (hasPassword && !line?.passwords.length)
      next.set(defaultName, withCredentials(line ?? users.default, keptCredentials(users)));
    const { history } = users;
    const rows = [
      ...history.recording("users", { options: lineOptions(users, text), text }),
      // The line takes the place of `requirepass`, whose return is then an edit.
      ...(line && !hasPassword ? history.forgetting("password", passwordSetting) : []),
    ];
    return { users: next, isEdit: true, rows };
  });
}
