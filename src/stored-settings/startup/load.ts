/**
 * Loads an ACL file by command, and records it as this node's file.
 * @module
 */

import type { User } from "../../state/acl/user.ts";
import { defaultName } from "../../state/acl/user.ts";
import { credentialsOf, passwordSetting, withCredentials } from "../grants.ts";
import type { UserChange, UserDirectory } from "../users.ts";
import { hasLostPassword, isWithheld, lineOptions } from "./lines.ts";

/** Beside `requirepass`, a line without passwords neither opens "default" nor locks it. */
function defaultBeside(users: UserDirectory, password: string, line: User | undefined) {
  if (line !== undefined && line.passwords.length > 0) return line;
  const present = users.default;
  const closes = present.nopass && line?.nopass === false;
  if (closes || (hasLostPassword(users, line) && !isWithheld(users, present, password)))
    return withCredentials(line ?? present, [password]);
  return line && withCredentials(line, credentialsOf(present));
}

/**
 * Replaces all users with those in a file. As a command, it may bring back any grant.
 * @throws CommandError if the node does not accept writes.
 */
export function loadUsers(
  users: UserDirectory,
  found: ReadonlyMap<string, User>,
  text: string,
): Promise<UserChange[]> {
  return users.update(() => {
    const { history, startPassword } = users;
    const next = users.replacedBy(found);
    const line = found.get(defaultName);
    const user = startPassword === undefined ? line : defaultBeside(users, startPassword, line);
    if (user !== undefined) next.set(defaultName, user);
    const replacesPassword = line !== undefined && startPassword === undefined;
    const rows = [
      ...history.recording("users", { options: lineOptions(users, text), text }),
      // The line takes the place of `requirepass`, whose return is then an edit.
      ...(replacesPassword ? history.forgetting("password", passwordSetting) : []),
    ];
    return { users: next, isEdit: true, rows };
  });
}
