/**
 * Records the file that ACL LOAD has read, or that ACL SAVE or CONFIG REWRITE has written. Hazard:
 * the next start could mistake its lines for an operator's edits, and undo later commands.
 * @module
 */
import { defaultName, type UserChange, type UserDirectory } from "../../../state/acl/directory.ts";
import { type Start, startOf } from "../../../state/acl/setting-history.ts";
import type { User } from "../../../state/acl/user.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { ServerContext } from "../context.ts";
import { credentialsOf, lineOptions, withCredentials } from "./startup-lines.ts";

function recording({ history }: UserDirectory, text: string, start: Start): RowChange[] {
  return [...history.recording("users", start), ...history.recordingFile(text, true)];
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
 * a tool that puts that file back changes nothing. If this fails, the next start finds edited
 * lines, which are overruled if commands have replaced them.
 */
export async function noteSaved(
  { users, cluster, relays }: Pick<ServerContext, "users" | "cluster" | "relays">,
  text: string,
): Promise<void> {
  const atLeader = relays ? cluster?.view.changeUsers.bind(cluster.view) : undefined;
  const plan = () => {
    const { period, options } = users.history.previousStart("users") ?? startOf(0);
    const start = { ...startOf(period, options), known: lineOptions(users, text) };
    return { rows: recording(users, text, start) };
  };
  await users.update(plan, atLeader).catch(() => {});
}
