/**
 * Records the file that ACL LOAD has read, or that ACL SAVE or CONFIG REWRITE has written. Hazard:
 * a later start could mistake its lines for an operator's edits, and undo later commands.
 * @module
 */
import { defaultName, type UserChange, type UserDirectory } from "../../../state/acl/directory.ts";
import {
  credentialsOf,
  passwordSetting,
  type Start,
  startOf,
} from "../../../state/acl/setting-history.ts";
import type { User } from "../../../state/acl/user.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { ServerContext } from "../context.ts";
import { normalized } from "./group.ts";
import { digestName } from "./options.ts";
import { lineOptions, withCredentials } from "./startup-lines.ts";
import { storedNames } from "./startup-options.ts";

type Server = Pick<ServerContext, "users" | "cluster" | "relays">;

function recording(users: UserDirectory, text: string, start: Start): RowChange[] {
  const { history } = users;
  return [
    ...history.recording("users", start),
    ...history.recordingFile(text, true),
    ...history.recordingLatest("users", lineOptions(users, text), text),
  ];
}

/**
 * The file has been written, so a failure is not the command's. The next start then finds edits,
 * which are overruled if commands have replaced them.
 */
async function record({ users, cluster, relays }: Server, rows: () => RowChange[]): Promise<void> {
  const atLeader = relays ? cluster?.view.changeUsers.bind(cluster.view) : undefined;
  await users.update(() => ({ rows: rows() }), atLeader).catch(() => {});
}

/**
 * Replaces all users with those in a file, which then counts as that of the previous start.
 * @param hasPassword - True if the node has `requirepass`, which `nopass` then does not remove.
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
    if (hasPassword && line?.nopass)
      next.set(defaultName, withCredentials(line, credentialsOf(users.default)));
    const { period, changes } = users.history.nextPeriod(true);
    const start = startOf(period, lineOptions(users, text));
    return { users: next, rows: [...changes, ...recording(users, text, start)] };
  });
}

/**
 * Records that a file contains the current users. The lines of the previous start are kept too, so
 * a tool that puts that file back changes nothing.
 */
export function noteSaved(server: Server, text: string): Promise<void> {
  const { users } = server;
  return record(server, () => {
    const { period, options } = users.history.previousStart("users") ?? startOf(0);
    return recording(users, text, { ...startOf(period, options), known: lineOptions(users, text) });
  });
}

/**
 * Records the values that CONFIG REWRITE has written. A flag or a variable can hide them for many
 * starts, and they must not count as edits when it is removed.
 */
export function noteRewritten(server: Server, values: ReadonlyMap<string, string>): Promise<void> {
  const { history } = server.users;
  const password = values.get(digestName);
  return record(server, () => {
    const parameters = new Map(history.latestOptions("parameters"));
    for (const [name, value] of values)
      if (storedNames.includes(name))
        parameters.set(name, history.digestOf(normalized(name, value)));
    const rows = history.recordingLatest("parameters", parameters);
    if (!password) return rows;
    const passwords = new Map([[passwordSetting, history.digestOf(password)]]);
    return [...rows, ...history.recordingLatest("password", passwords)];
  });
}
