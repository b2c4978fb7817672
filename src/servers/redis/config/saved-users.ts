/**
 * Records the file that ACL LOAD has read, or that ACL SAVE or CONFIG REWRITE has written. Hazard:
 * the next start could mistake its lines for an operator's edits, and undo later commands.
 * @module
 */
import type { UserChange, UserDirectory } from "../../../state/acl/directory.ts";
import type { User } from "../../../state/acl/user.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { ServerContext } from "../context.ts";
import { lineOptions } from "./startup-options.ts";

function recording(users: UserDirectory, text: string, period: number): RowChange[] {
  const start = { period, options: lineOptions(users, text) };
  return [...users.history.recording("users", start), ...users.history.recordingFile(text, true)];
}

/**
 * Replaces all users with those in a file, which then counts as that of the previous start.
 * @throws CommandError if the node does not accept writes.
 */
export function loadUsers(
  users: UserDirectory,
  found: ReadonlyMap<string, User>,
  text: string,
): Promise<UserChange[]> {
  return users.update(() => {
    const { period, changes } = users.history.nextPeriod(true);
    return {
      users: users.replacedBy(found),
      rows: [...changes, ...recording(users, text, period)],
    };
  });
}

/**
 * Records that a file contains the current users. The period stays that of the start, so a tool
 * that puts the former file back revives nobody. If this fails, the next start finds edited lines,
 * which are overruled if commands have replaced them.
 */
export async function noteSaved(
  { users, cluster, relays }: Pick<ServerContext, "users" | "cluster" | "relays">,
  text: string,
): Promise<void> {
  const atLeader = relays ? cluster?.view.changeUsers.bind(cluster.view) : undefined;
  const period = (): number => users.history.previousStart("users")?.period ?? 0;
  await users.update(() => ({ rows: recording(users, text, period()) }), atLeader).catch(() => {});
}
